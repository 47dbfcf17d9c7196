//! Finds free ports on loopback, below the kernel's range of source ports.
//!
//! A restarted node must find its port free, and a port in that range could have gone to an outgoing connection meanwhile.
//! Nor may another run take it. So ports come in *blocks*: a process owns a block for as long as it listens on its first
//! port.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use rand::RngExt;

/// The ports that may be handed out. They are below the kernel's default range for source ports, which begins at 32768.
const RANGE: std::ops::Range<u16> = 15_000..32_000;

const BLOCK: u16 = 100;

/// Hands out unused ports, each once, and reserves them while it lives.
#[derive(Debug, Default)]
pub(crate) struct Ports {
    /// A listener on the first port of each block that this value owns.
    claims: Vec<TcpListener>,
    next: u16,
    end: u16,
}

impl Ports {
    pub(crate) fn free(&mut self) -> std::io::Result<SocketAddr> {
        loop {
            while self.next < self.end {
                let address = on_loopback(self.next);
                self.next += 1;
                // Another program may be using it.
                if TcpListener::bind(address).is_ok() {
                    return Ok(address);
                }
            }
            self.claim()?;
        }
    }

    /// Claims the first free block from a random one on, and hands out ports from it next. Fails if all blocks are taken.
    fn claim(&mut self) -> std::io::Result<()> {
        let blocks = RANGE.len() / usize::from(BLOCK);
        let first = rand::rng().random_range(0..blocks);
        let mut last = None;
        for block in (first..blocks).chain(0..first) {
            let begin = RANGE.start + BLOCK * u16::try_from(block).unwrap_or(0);
            match TcpListener::bind(on_loopback(begin)) {
                Ok(claim) => {
                    self.claims.push(claim);
                    (self.next, self.end) = (begin + 1, begin + BLOCK);
                    return Ok(());
                }
                Err(e) => last = Some(e),
            }
        }
        Err(last.unwrap_or_else(|| std::io::Error::other("no free port on loopback")))
    }
}

fn on_loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn nobody_gets_a_port_of_another() {
        let mut runs: Vec<_> = (0..20).map(|_| Ports::default()).collect();
        let mut given = BTreeSet::new();
        for _ in 0..6 {
            for run in &mut runs {
                let address = run.free().unwrap();
                assert!(RANGE.contains(&address.port()) && given.insert(address), "{address}");
            }
        }
        TcpListener::bind(given.first().unwrap()).unwrap();
    }

    #[test]
    fn a_run_may_need_more_than_a_block() {
        let mut ports = Ports::default();
        let given: BTreeSet<_> = (0..150).map(|_| ports.free().unwrap()).collect();
        assert_eq!((given.len(), ports.claims.len()), (150, 2));
    }
}

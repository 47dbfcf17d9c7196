//! What becomes of each packet. No system calls, so that it can be tested without a network.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::{CLIENTS_ADDRESS, SwitchNetwork};
use crate::cluster::Impairment;

/// The most packets that wait, about 50 MB. Further ones are dropped, as by a router.
const MAX_QUEUED: usize = 32 * 1024;
/// A reordered packet is held back for up to this long, so that later ones overtake it.
const REORDER: Duration = Duration::from_millis(20);
/// Longer delays would overflow the clock, and outlast any fault.
const MAX_DELAY_MS: u64 = 24 * 60 * 60 * 1000;
const ETHERNET_HEADER: usize = 14;
const IGMP: u8 = 2;

/// The faults of one directed link.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Rules {
    pub(super) cut: bool,
    /// Adds to the impairment's delay.
    pub(super) delay_ms: u64,
    pub(super) impairment: Impairment,
}

impl Rules {
    fn delay(&self) -> Duration {
        Duration::from_millis(self.delay_ms.saturating_add(self.impairment.delay_ms).min(MAX_DELAY_MS))
    }

    fn jitter(&self) -> Duration {
        Duration::from_millis(self.impairment.jitter_ms.min(MAX_DELAY_MS))
    }
}

/// What happened on one directed link. Bytes include the IP header.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Counters {
    forwarded: u64,
    dropped: u64,
    bytes_dropped: u64,
    delayed: u64,
    bytes_delayed: u64,
    lost: u64,
    reordered: u64,
    duplicated: u64,
    overflowed: u64,
}

impl Counters {
    pub(super) fn named(self) -> BTreeMap<String, u64> {
        let all = [
            ("bytes_dropped", self.bytes_dropped),
            ("bytes_delayed", self.bytes_delayed),
            ("packets_forwarded", self.forwarded),
            ("packets_dropped", self.dropped),
            ("packets_delayed", self.delayed),
            ("packets_lost", self.lost),
            ("packets_reordered", self.reordered),
            ("packets_duplicated", self.duplicated),
            ("packets_overflowed", self.overflowed),
        ];
        all.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
    }
}

#[derive(Debug, Default)]
struct Link {
    rules: Rules,
    counters: Counters,
    /// Made at first use. One per link, so that traffic elsewhere does not change which packets are hit here.
    rng: Option<Box<ChaCha8Rng>>,
    /// When the last waiting packet that keeps its order is due, and its number.
    tail: Option<(Instant, u64)>,
    /// The highest number of a packet that was sent.
    newest_sent: u64,
}

impl Link {
    fn drop_packet(&mut self, frame: &[u8]) {
        self.counters.dropped += 1;
        self.counters.bytes_dropped += (frame.len() - ETHERNET_HEADER) as u64;
    }

    fn note_sent(&mut self, number: u64, taken: bool) {
        if taken {
            self.counters.forwarded += 1;
            self.counters.reordered += u64::from(number < self.newest_sent);
            self.newest_sent = self.newest_sent.max(number);
        } else {
            self.counters.overflowed += 1;
        }
    }
}

/// A link and a frame.
type Waiting = (usize, Box<[u8]>);

/// All links of a switch, and the packets that wait.
#[derive(Debug)]
pub(super) struct Forwarder {
    ports: usize,
    seed: u64,
    /// At `from * ports + to`.
    links: Vec<Link>,
    /// By when they are due and then by number.
    queue: BTreeMap<(Instant, u64), Waiting>,
    /// The number of the latest packet.
    number: u64,
}

impl Forwarder {
    pub(super) fn new(ports: usize, seed: u64) -> Self {
        let links = (0..ports * ports).map(|_| Link::default()).collect();
        Self { ports, seed, links, queue: BTreeMap::new(), number: 0 }
    }

    /// Changes the rules of every link. No packet then waits longer than the new rules allow, so a heal is immediate.
    pub(super) fn change(&mut self, now: Instant, change: impl Fn(usize, usize, &mut Rules)) {
        let mut latest = Vec::with_capacity(self.links.len());
        for (index, link) in self.links.iter_mut().enumerate() {
            change(index / self.ports, index % self.ports, &mut link.rules);
            let limit = now + link.rules.delay() + link.rules.jitter();
            link.tail = link.tail.map(|(due, number)| (due.min(limit), number));
            latest.push(limit);
        }
        let sooner = |((due, number), (link, frame)): ((Instant, u64), Waiting)| {
            ((due.min(latest[link]), number), (link, frame))
        };
        self.queue = std::mem::take(&mut self.queue).into_iter().map(sooner).collect();
    }

    /// The counters of every link, with its ports.
    pub(super) fn counters(&self) -> Vec<(usize, usize, Counters)> {
        let all =
            self.links.iter().enumerate().map(|(i, link)| (i / self.ports, i % self.ports, link.counters));
        all.filter(|(from, to, _)| from != to).collect()
    }

    fn port(&self, address: Ipv4Addr) -> Option<usize> {
        let number = usize::from(address.octets()[3]);
        if address == CLIENTS_ADDRESS || address == SwitchNetwork::CONTROL {
            return Some(0);
        }
        ((1..self.ports).contains(&number) && address == SwitchNetwork::address(number)).then_some(number)
    }

    /// Takes an Ethernet frame with an IPv4 packet. `send` says whether a port took a frame.
    pub(super) fn accept(&mut self, frame: &[u8], now: Instant, send: &mut impl FnMut(usize, &[u8]) -> bool) {
        let Some(ip) = frame.get(ETHERNET_HEADER..ETHERNET_HEADER + 20) else { return };
        let [source, destination] =
            [12, 16].map(|at| Ipv4Addr::new(ip[at], ip[at + 1], ip[at + 2], ip[at + 3]));
        let Some(from) = self.port(source) else { return };
        let receivers = match self.port(destination) {
            Some(to) => to..to + 1,
            // Broadcast and multicast. The kernel's own membership reports would pass for a node's traffic.
            None if (destination.is_multicast() || destination.octets()[3] == 255) && ip[9] != IGMP => {
                0..self.ports
            }
            None => return,
        };
        for to in receivers.filter(|to| *to != from) {
            if source == SwitchNetwork::CONTROL || destination == SwitchNetwork::CONTROL {
                send(to, frame);
            } else {
                self.pass(from * self.ports + to, frame, now, send);
            }
        }
    }

    fn pass(
        &mut self,
        index: usize,
        frame: &[u8],
        now: Instant,
        send: &mut impl FnMut(usize, &[u8]) -> bool,
    ) {
        let link = &mut self.links[index];
        let Rules { cut, impairment, .. } = link.rules;
        if cut {
            return link.drop_packet(frame);
        }
        let (mut delay, mut held, mut copies) = (link.rules.delay(), Duration::ZERO, 1);
        if impairment != Impairment::default() {
            let rng = link.rng.get_or_insert_with(|| {
                let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
                rng.set_stream(index as u64);
                Box::new(rng)
            });
            let [lose, duplicate, reorder, jitter, hold] = [(); 5].map(|()| rng.random::<f64>());
            if lose < impairment.loss {
                link.counters.lost += 1;
                return;
            }
            if duplicate < impairment.duplicate {
                link.counters.duplicated += 1;
                copies = 2;
            }
            if reorder < impairment.reorder {
                held = REORDER.mul_f64(1.0 - hold);
            }
            delay += link.rules.jitter().mul_f64(jitter);
        }
        for _ in 0..copies {
            self.number += 1;
            if delay.is_zero() && held.is_zero() && link.tail.is_none() {
                link.note_sent(self.number, send(index % self.ports, frame));
            } else if self.queue.len() >= MAX_QUEUED {
                link.counters.overflowed += 1;
            } else {
                // Delay and jitter keep the order.
                let due = link.tail.map_or(now, |(due, _)| due).max(now + delay) + held;
                if held.is_zero() {
                    link.tail = Some((due, self.number));
                }
                if !delay.is_zero() {
                    link.counters.delayed += 1;
                    link.counters.bytes_delayed += (frame.len() - ETHERNET_HEADER) as u64;
                }
                self.queue.insert((due, self.number), (index, frame.into()));
            }
        }
    }

    /// Sends the packets that are due, and says when the next one is.
    pub(super) fn release(
        &mut self,
        now: Instant,
        send: &mut impl FnMut(usize, &[u8]) -> bool,
    ) -> Option<Instant> {
        loop {
            let first = self.queue.first_entry()?;
            let (due, number) = *first.key();
            if due > now {
                return Some(due);
            }
            let (index, frame) = first.remove();
            let link = &mut self.links[index];
            link.tail.take_if(|(_, last)| *last == number);
            if link.rules.cut {
                link.drop_packet(&frame);
            } else {
                link.note_sent(number, send(index % self.ports, &frame));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    /// Sends numbered packets from n1 to n2 at one instant, and returns the numbers that arrive at once.
    fn offer(forwarder: &mut Forwarder, count: u32, now: Instant) -> Vec<u32> {
        let mut arrived = Vec::new();
        for number in 0..count {
            let frame = [&[0; 26][..], &[10, 77, 0, 1, 10, 77, 0, 2], &number.to_be_bytes()].concat();
            forwarder.accept(&frame, now, &mut note(&mut arrived));
        }
        arrived
    }

    fn release(forwarder: &mut Forwarder, now: Instant) -> Vec<u32> {
        let mut arrived = Vec::new();
        forwarder.release(now, &mut note(&mut arrived));
        arrived
    }

    fn note(arrived: &mut Vec<u32>) -> impl FnMut(usize, &[u8]) -> bool {
        |_, frame| {
            arrived.push(u32::from_be_bytes(frame[34..].try_into().unwrap()));
            true
        }
    }

    #[test]
    fn the_seed_decides_which_packets_are_lost() {
        let survivors = |seed| {
            let (mut forwarder, now) = (Forwarder::new(3, seed), Instant::now());
            forwarder.change(now, |_, _, rules| rules.impairment.loss = 0.3);
            offer(&mut forwarder, 1000, now)
        };
        assert_eq!(survivors(1), survivors(1));
        assert_ne!(survivors(1), survivors(2));
        assert!((650..750).contains(&survivors(1).len()));
    }

    #[test]
    fn the_queue_is_bounded_and_a_heal_empties_it_in_order() {
        let (mut forwarder, now) = (Forwarder::new(3, 1), Instant::now());
        forwarder.change(now, |_, _, rules| (rules.delay_ms, rules.impairment.jitter_ms) = (u64::MAX, 50));
        assert!(offer(&mut forwarder, MAX_QUEUED as u32 + 7, now).is_empty());
        assert!(release(&mut forwarder, now + HOUR).is_empty());
        assert_eq!(forwarder.links[5].counters.overflowed, 7);
        forwarder.change(now, |_, _, rules| *rules = Rules::default());
        assert_eq!(release(&mut forwarder, now), Vec::from_iter(0..MAX_QUEUED as u32));
        assert_eq!(offer(&mut forwarder, 1, now), [0]);
    }

    #[test]
    fn a_cut_drops_packets_that_were_waiting() {
        let (mut forwarder, now) = (Forwarder::new(3, 1), Instant::now());
        forwarder.change(now, |_, _, rules| rules.delay_ms = 10);
        offer(&mut forwarder, 3, now);
        forwarder.change(now, |_, _, rules| rules.cut = true);
        assert!(release(&mut forwarder, now + HOUR).is_empty());
        assert_eq!(forwarder.links[5].counters.dropped, 3);
    }
}

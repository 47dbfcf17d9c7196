//! Whether a few events can be ordered under constraints of the form "a before b, or c before d".
//!
//! The verifier of transactional anomalies uses this. An *event* is the start or commit of a transaction, given by its number,
//! and a *choice* is one such constraint.

use crate::evidence::error::CertificateFault;

/// An ordered pair of events: the first comes before the second.
pub(super) type Before = (usize, usize);

/// The known "comes before" relation between events, kept transitively closed in a bit matrix. It may be cyclic.
#[derive(Clone)]
pub(super) struct Closure {
    rows: Vec<Vec<u64>>,
    is_cyclic: bool,
}

impl Closure {
    pub(super) fn new(events: usize) -> Self {
        Self { rows: vec![vec![0; events.div_ceil(64)]; events], is_cyclic: false }
    }

    pub(super) fn has(&self, (earlier, later): Before) -> bool {
        has(&self.rows[earlier], later)
    }

    pub(super) fn add(&mut self, (earlier, later): Before) {
        if self.has((earlier, later)) {
            return;
        }
        let mut after = self.rows[later].clone();
        after[later / 64] |= 1 << (later % 64);
        self.is_cyclic |= has(&after, earlier);
        for (_, row) in
            self.rows.iter_mut().enumerate().filter(|(at, row)| *at == earlier || has(row, earlier))
        {
            row.iter_mut().zip(&after).for_each(|(own, other)| *own |= other);
        }
    }

    /// Whether some total order extends this relation and has one pair of every choice. Fails if the step budget runs out.
    pub(super) fn can_satisfy(self, choices: Vec<[Before; 2]>) -> Result<bool, CertificateFault> {
        // Copies are charged too, which bounds the memory.
        let mut steps = 50_000_000_usize;
        let mut open = vec![(self, choices)];
        while let Some((mut order, mut choices)) = open.pop() {
            // Propagate: if one pair of a choice contradicts the order, the other pair must hold.
            let mut count = usize::MAX;
            while choices.len() < count {
                count = choices.len();
                let cost = 4 * count + order.rows.iter().map(Vec::len).sum::<usize>();
                steps = steps.checked_sub(cost).ok_or(CertificateFault::SPENT)?;
                choices.retain(|&[one, other]| {
                    if order.has((one.1, one.0)) {
                        order.add(other);
                    } else if order.has((other.1, other.0)) {
                        order.add(one);
                    }
                    !order.has(one) && !order.has(other)
                });
            }
            if order.is_cyclic {
                continue;
            }
            // Branch on both orders of an undecided pair.
            let Some(&[(earlier, later), _]) = choices.first() else { return Ok(true) };
            for pair in [(earlier, later), (later, earlier)] {
                let mut branch = order.clone();
                branch.add(pair);
                open.push((branch, choices.clone()));
            }
        }
        Ok(false)
    }
}

fn has(row: &[u64], event: usize) -> bool {
    row[event / 64] >> (event % 64) & 1 == 1
}

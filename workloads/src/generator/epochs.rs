//! Epochs: fresh groups of keys, one after another. No operation spans two.
//!
//! So old indeterminate writes explain no later response, and a long history can be checked a few epochs at a time. An epoch
//! begins when the one before is half over, so that both have data when a fault strikes. They take turns, which keeps the
//! contention of a single one. Retired keys are left to the final reads.
//!
//! `bank`, the transactional workloads, `item`, `scan`, `batch` and `index` have epochs. One lasts for some thousand
//! requests, or until it has had a number of indeterminate writes: four transfers in `bank`, and some dozens elsewhere.
//!
//! Retired items stay in the table, which limits very long runs. A note says when:
//!
//! - `item` and `scan` send no more Scans once the table has 2,048 items.
//! - `index` stays in its last epoch after 4,000 indeterminate writes, and may then miss a lost write.

/// Consecutive operations in one epoch: several times the usual number of clients.
const TURN: u64 = 200;

/// When an epoch retires.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Life {
    pub(crate) operations: u64,
    /// Writes of unknown outcome.
    pub(crate) indeterminate: u32,
}

impl Life {
    /// For an epoch with so many keys, whose values are unique. Only a few of the keys then have an indeterminate write.
    pub(crate) fn of_keys(keys: usize) -> Self {
        Self { operations: 4_000.max(16 * keys as u64), indeterminate: 32 }
    }
}

#[derive(Debug)]
struct Epoch<S> {
    state: S,
    operations: u64,
    indeterminate: u32,
}

/// The live epochs, each with a generator's state for its keys.
#[derive(Debug)]
pub(crate) struct Epochs<S> {
    life: Life,
    /// Oldest first. The newest stays until it has a successor, even if it is over.
    live: Vec<Epoch<S>>,
    /// The index in `live` of the epoch whose turn it is.
    current: usize,
    left_in_turn: u64,
}

impl<S> Epochs<S> {
    pub(crate) fn new(life: Life, first: S) -> Self {
        let live = vec![Epoch { state: first, operations: 0, indeterminate: 0 }];
        Self { life, live, current: 0, left_in_turn: TURN }
    }

    /// Whether another epoch should [`begin`](Self::begin) before the next operation.
    pub(crate) fn wants_another(&self) -> bool {
        let newest = self.live.last().expect("the newest epoch is never removed");
        self.is_over(newest) || 2 * newest.operations >= self.life.operations
    }

    pub(crate) fn begin(&mut self, state: S) {
        self.live.push(Epoch { state, operations: 0, indeterminate: 0 });
    }

    /// Chooses the epoch of the next operation. False if that is over, because it has no successor yet.
    pub(crate) fn advance(&mut self) -> bool {
        while let Some(over) =
            self.live.iter().position(|epoch| self.is_over(epoch)).filter(|_| self.live.len() > 1)
        {
            self.live.remove(over);
            self.current -= usize::from(over < self.current);
        }
        if self.left_in_turn == 0 {
            self.left_in_turn = TURN;
            self.current += 1;
        }
        self.current %= self.live.len();
        self.left_in_turn -= 1;

        let is_live = !self.is_over(&self.live[self.current]);
        self.live[self.current].operations += 1;
        is_live
    }

    /// The epoch that [`Self::advance`] chose.
    pub(crate) fn current(&self) -> &S {
        &self.live[self.current].state
    }

    pub(crate) fn current_mut(&mut self) -> &mut S {
        &mut self.live[self.current].state
    }

    /// The live epoch that has some key.
    pub(crate) fn find(&mut self, has_key: impl Fn(&S) -> bool) -> Option<&mut S> {
        self.live.iter_mut().map(|epoch| &mut epoch.state).find(|state| has_key(state))
    }

    /// Counts an indeterminate write against the epoch that has its key, unless that has retired.
    pub(crate) fn count_indeterminate(&mut self, has_key: impl Fn(&S) -> bool) {
        if let Some(epoch) = self.live.iter_mut().find(|epoch| has_key(&epoch.state)) {
            epoch.indeterminate += 1;
        }
    }

    fn is_over(&self, epoch: &Epoch<S>) -> bool {
        epoch.operations >= self.life.operations || epoch.indeterminate >= self.life.indeterminate
    }
}

/// Numbers the keys of epochs in which a fresh key may replace another, and remembers the epoch of each.
#[derive(Debug, Default)]
pub(crate) struct KeyLog {
    epoch_of: Vec<usize>,
    epochs: usize,
}

impl KeyLog {
    /// The number of a new epoch.
    pub(crate) fn fresh_epoch(&mut self) -> usize {
        self.epochs += 1;
        self.epochs - 1
    }

    pub(crate) fn fresh_key(&mut self, epoch: usize) -> usize {
        self.epoch_of.push(epoch);
        self.epoch_of.len() - 1
    }

    /// How many keys there have been.
    pub(crate) fn len(&self) -> usize {
        self.epoch_of.len()
    }

    pub(crate) fn epoch_of(&self, key: usize) -> Option<usize> {
        self.epoch_of.get(key).copied()
    }

    /// The first of these keys, and the next one of its epoch.
    pub(crate) fn two_of_one_epoch(&self, keys: impl Iterator<Item = usize>) -> Vec<usize> {
        let mut keys = keys.peekable();
        let epoch = keys.peek().and_then(|first| self.epoch_of(*first));
        keys.filter(|key| self.epoch_of(*key) == epoch).take(2).collect()
    }

    /// All keys, in pages of at most `size` that each stay within an epoch.
    pub(crate) fn pages(&self, size: usize) -> Vec<Vec<usize>> {
        let mut by_epoch = vec![Vec::new(); self.epochs];
        for (key, epoch) in self.epoch_of.iter().enumerate() {
            by_epoch[*epoch].push(key);
        }
        by_epoch.iter().flat_map(|keys| keys.chunks(size)).map(<[usize]>::to_vec).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIFE: Life = Life { operations: 10 * TURN, indeterminate: 2 };

    /// The epoch of each operation.
    fn run(epochs: &mut Epochs<usize>, begun: &mut usize, operations: u64) -> Vec<usize> {
        let mut next = || {
            if epochs.wants_another() {
                *begun += 1;
                epochs.begin(*begun);
            }
            assert!(epochs.advance());
            *epochs.current()
        };
        (0..operations).map(|_| next()).collect()
    }

    #[test]
    fn epochs_overlap_take_turns_and_retire() {
        let order = run(&mut Epochs::new(LIFE, 0), &mut 0, 100 * TURN);
        for epoch in 0..8 {
            assert_eq!(order.iter().filter(|other| **other == epoch).count() as u64, LIFE.operations);
            let last = order.iter().rposition(|other| *other == epoch);
            assert!(order.iter().position(|other| *other == epoch + 1) < last, "{epoch}");
        }
        let changes = order.windows(2).filter(|pair| pair[0] != pair[1]).count();
        assert!((50..=110).contains(&changes), "{changes}");
    }

    #[test]
    fn indeterminate_writes_end_only_their_own_epoch() {
        let (mut epochs, mut begun) = (Epochs::new(LIFE, 0), 0);
        run(&mut epochs, &mut begun, 6 * TURN);
        epochs.count_indeterminate(|epoch| *epoch == 0);
        assert!(run(&mut epochs, &mut begun, 2 * TURN).contains(&0));

        epochs.count_indeterminate(|epoch| *epoch == 0);
        assert!(run(&mut epochs, &mut begun, 2 * TURN).iter().all(|epoch| *epoch == 1));
    }

    #[test]
    fn an_epoch_without_a_successor_stays_but_is_over() {
        let mut epochs = Epochs::new(LIFE, 0);
        (0..2).for_each(|_| epochs.count_indeterminate(|_| true));
        assert!(epochs.wants_another() && !epochs.advance());

        epochs.begin(1);
        assert!(epochs.advance() && *epochs.current() == 1);
    }

    #[test]
    fn no_page_or_pair_spans_two_epochs() {
        let mut keys = KeyLog::default();
        let epochs = [keys.fresh_epoch(), keys.fresh_epoch()];
        (0..5).for_each(|key| _ = keys.fresh_key(epochs[key % 2]));
        assert_eq!(keys.pages(2), [vec![0, 2], vec![4], vec![1, 3]]);
        assert_eq!(keys.two_of_one_epoch([3, 2, 1, 0].into_iter()), [3, 1]);
    }
}

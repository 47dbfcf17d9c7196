//! For the statistics of the check `global-table`: the acknowledged writes of a key that lost a conflict. O(n log n) for each region.
//!
//! A write *lost* to one of another region that began before it completed, if a later read in its own region shows that one. An
//! *access* is a write or a successful read, with its region. A *put* is a write that is not a delete.

use rustc_hash::FxHashMap;

use super::access::{ABSENT, Access};

/// For each acknowledged write that lost, by its invocation, the write that the first such read shows. `accesses` must be in
/// order of invocation, and show no violation.
pub(super) fn winners<'a, 'h>(accesses: &'a [Access<'h>]) -> FxHashMap<usize, &'a Access<'h>> {
    let puts = accesses.iter().filter(|access| access.is_write && !access.is_delete());
    let puts: FxHashMap<usize, &Access<'h>> = puts.map(|put| (put.symbol, put)).collect();
    let mut winners = FxHashMap::default();
    for region in 0..accesses.iter().map(|access| access.region_id + 1).max().unwrap_or(0) {
        let own = || accesses.iter().filter(move |access| access.region_id == region);
        let absences = Absences::new(accesses, region);
        let mut losers: Vec<_> = own().filter(|access| access.is_acknowledged_write()).collect();
        losers.sort_by_key(|write| write.ret);

        // The writes are taken from the last to complete to the first. `later` has the reads after the write that show a put of
        // another region, with that put, the earliest on top. A put that began too late for one write does so for the next.
        let mut reads = own().filter(|access| !access.is_write).rev().peekable();
        let mut later: Vec<(&Access<'h>, &Access<'h>)> = Vec::new();
        for loser in losers.into_iter().rev() {
            while let Some(read) = reads.next_if(|read| read.call > loser.ret) {
                later.extend(
                    puts.get(&read.symbol).filter(|put| put.region_id != region).map(|&put| (read, put)),
                );
            }
            while later.pop_if(|(_, put)| put.call > loser.ret).is_some() {}
            let first = later
                .last()
                .copied()
                .into_iter()
                .chain(absences.after(loser))
                .min_by_key(|(read, _)| read.call);
            winners.extend(first.map(|(_, winner)| (loser.call, winner)));
        }
    }
    winners
}

/// One region's reads of absence, and the deletes that they may show. Each list is in order of invocation, and has with each
/// delete the last to complete so far.
struct Absences<'a, 'h> {
    reads: Vec<&'a Access<'h>>,
    own: Vec<(usize, &'a Access<'h>)>,
    others: Vec<(usize, &'a Access<'h>)>,
}

impl<'a, 'h> Absences<'a, 'h> {
    fn new(accesses: &'a [Access<'h>], region: usize) -> Self {
        let mut absences = Self { reads: Vec::new(), own: Vec::new(), others: Vec::new() };
        for access in accesses.iter().filter(|access| access.symbol == ABSENT) {
            let is_own = access.region_id == region;
            if access.is_write {
                let deletes = if is_own { &mut absences.own } else { &mut absences.others };
                let slower = deletes.last().map(|&(_, last)| last).filter(|last| last.ret > access.ret);
                deletes.push((access.call, slower.unwrap_or(access)));
            } else if is_own {
                absences.reads.push(access);
            }
        }
        absences
    }

    /// The first read of absence that shows that `loser` lost, and the winner. Absence may come from several deletes. It counts
    /// only if each of them would make this a conflict, and the winner is then the last of them to complete.
    fn after(&self, loser: &Access<'_>) -> Option<(&'a Access<'h>, &'a Access<'h>)> {
        let (rivals, later) =
            self.others.split_at(self.others.partition_point(|&(call, _)| call < loser.ret));
        let own = &self.own[self.own.partition_point(|(_, last)| last.ret < loser.call)..];
        let harmless =
            later.first().into_iter().chain(own.first()).map(|&(call, _)| call).min().unwrap_or(usize::MAX);

        let reads = &self.reads[self.reads.partition_point(|read| read.call < loser.ret)..];
        let read = reads.iter().take_while(|read| read.call < harmless).find(|read| read.ret < harmless)?;
        Some((read, rivals.last()?.1))
    }
}

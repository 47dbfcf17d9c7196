//! Decides, from one listing after another, which of a node's processes is the main one, and whose ends are recorded.
//!
//! A descendant, or a process that only the cgroup names, counts once it is two seconds old. A younger process is missed
//! only if it replaced another. After a restart, the program of a detached server cannot become the manager. If the server
//! is the manager's child or has the same program name, it can, and a manager that dies at once is only reported as missing.

use serde::{Deserialize, Serialize};

use super::listing::{Descent, Listing, Named};
use crate::agent::protocol::{Companion, Member, Process};

/// What a node runs. After a restart, this tells its manager from a server that has come back alone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Programs {
    main: String,
    /// The other programs of detached companions. A child may be the node itself, under a wrapper that `start` lacks.
    others: Vec<String>,
}

impl Programs {
    fn may_be_main(&self, named: &Named) -> bool {
        // A young process may have yet to execute its program.
        let is_new_program = named.is_settled && !self.others.contains(&named.program);
        self.others.is_empty() || named.program == self.main || is_new_program
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Members {
    pub(super) main: Option<Process>,
    pub(super) companions: Vec<Companion>,
    /// Those of the latest listing with a main process, whatever their age.
    pub(super) listed: Vec<Member>,
    /// All that have been named. A server may remove its pid file long before it exits.
    pub(super) named: Vec<Process>,
    /// A worker stays one when it loses its parent.
    workers: Vec<Process>,
    /// If these outlive the main process, the node is still down.
    subordinates: Vec<Process>,
    /// Whether the node has ever had a companion.
    pub(super) has_several: bool,
    /// The lasting companions that descend from no other member.
    pub(super) detached: Vec<Process>,
    pub(super) programs: Programs,
}

impl Members {
    /// Continues from what an earlier agent knew.
    pub(super) fn with_subordinates(subordinates: Vec<Process>) -> Self {
        Self { subordinates, ..Self::default() }
    }

    pub(super) fn retain(&mut self, is_alive: impl Fn(Process) -> bool) {
        self.main = self.main.filter(|main| is_alive(*main));
        self.companions.retain(|companion| is_alive(companion.process));
        for processes in [&mut self.named, &mut self.workers, &mut self.subordinates] {
            processes.retain(|process| is_alive(*process));
        }
    }

    /// The dead must have been removed. `former` is what the node ran, if it has been stopped.
    pub(super) fn update(&mut self, listing: &Listing, former: &Programs) {
        let Some(main) = self.choose_main(listing, former) else {
            for named in listing.named.iter().filter(|named| former.others.contains(&named.program)) {
                insert(&mut self.named, named.process);
            }
            return;
        };
        self.main = Some(main.process);

        let mut companions = Vec::new();
        for named in &listing.named {
            insert(&mut self.named, named.process);
            if named.process == main.process {
                continue;
            }

            let companion = self.companion(named);
            if companion.is_none() && named.descent == Descent::Worker {
                insert(&mut self.workers, named.process);
            }
            if main.is_settled && ((companion.is_some() && named.is_settled) || !named.is_printed) {
                insert(&mut self.subordinates, named.process);
            }
            companions.extend(companion);
        }

        // One that is no longer named stays until it ends, or has a successor.
        if companions.iter().all(|companion| self.is_companion(companion.process)) {
            companions.extend(self.companions.drain(..).filter(|known| listing.get(known.process).is_none()));
        }
        self.has_several |= !companions.is_empty();
        self.companions = companions;
        self.listed = listing.named.iter().filter_map(|named| self.member(named)).collect();
        self.note_detached(main, listing);
    }

    fn note_detached(&mut self, main: &Named, listing: &Listing) {
        self.detached.clear();
        self.programs = Programs { main: main.program.clone(), others: Vec::new() };

        for named in self.companions.iter().filter_map(|companion| listing.get(companion.process)) {
            if named.descent == Descent::Root && self.subordinates.contains(&named.process) {
                self.detached.push(named.process);
                self.programs.others.extend((named.program != main.program).then(|| named.program.clone()));
            }
        }
    }

    /// None if the node is down, or the listing lacks the live main process and so may be of strangers.
    pub(super) fn choose_main<'a>(&self, listing: &'a Listing, former: &Programs) -> Option<&'a Named> {
        let first = listing
            .printed_roots()
            .find(|named| !self.subordinates.contains(&named.process) && former.may_be_main(named));
        let Some(main) = self.main else { return first };
        let main = listing.get(main)?;

        // A manager may start after its server. But `pidof` prints any later run of the same program first.
        let manager =
            first.filter(|first| !main.is_settled || (first.is_settled && first.program != main.program));
        manager.filter(|_| main.descent == Descent::Root).or(Some(main))
    }

    fn companion(&self, named: &Named) -> Option<Companion> {
        let is_root = named.descent == Descent::Root;
        let is_lasting = named.is_settled || (named.is_printed && is_root);

        (self.is_companion(named.process) || (is_lasting && !self.is_worker(named))).then(|| Companion {
            process: named.process,
            program: named.program.clone(),
            // A cgroup also has visitors, such as `docker exec`.
            is_required: named.is_settled && named.is_printed,
        })
    }

    fn member(&self, named: &Named) -> Option<Member> {
        (!self.is_worker(named)).then(|| Member {
            program: named.program.clone(),
            is_printed: named.is_printed,
            is_settled: named.is_settled,
        })
    }

    fn is_worker(&self, named: &Named) -> bool {
        named.descent == Descent::Worker || self.workers.contains(&named.process)
    }

    fn is_companion(&self, process: Process) -> bool {
        self.companions.iter().any(|companion| companion.process == process)
    }
}

fn insert(processes: &mut Vec<Process>, process: Process) {
    if !processes.contains(&process) {
        processes.push(process);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A process's letter, whose case does not change the program. It may be a child (`c`), a worker (`w`), young (`y`), only
    /// in the cgroup (`g`), or alive but unnamed (`u`).
    fn named(word: &str) -> Named {
        let (letter, flags) = word.split_at(1);
        let descent = match flags.chars().next() {
            Some('c') => Descent::Child,
            Some('w') => Descent::Worker,
            _ => Descent::Root,
        };

        Named {
            process: Process { pid: letter.as_bytes()[0].into(), started: 0 },
            program: letter.to_lowercase(),
            descent,
            is_printed: !flags.contains('g'),
            is_settled: !flags.contains('y'),
        }
    }

    fn letter(process: Process) -> char {
        char::from_u32(process.pid).unwrap()
    }

    fn replay(listings: &str) -> Members {
        let mut members = Members::default();
        let mut former = Programs::default();

        for step in listings.split(", ") {
            match step {
                "stop" => former = std::mem::take(&mut members).programs,
                "reconnect" => members = Members::with_subordinates(members.detached),
                words => {
                    members.retain(|process| words.split(' ').any(|word| named(word).process == process));
                    let named = words.split(' ').filter(|word| !word.ends_with('u')).map(named).collect();
                    members.update(&Listing { named, first: None }, &former);
                }
            }
        }
        members
    }

    #[test]
    fn each_process_has_its_role() {
        // The main process, and then the companions, with `?` unless they are required.
        for (listings, expected) in [
            ("M Sy", "MS?"),
            ("M Sy, M S", "MS"),
            ("Bw M Cw", "M"),
            ("M Sc Jcy", "MS"),
            ("M S Bw, M B", "M"),
            ("M S, S", "-S"),
            ("M S, S, N S", "NS"),
            ("S, My S, M S", "MS"),
            ("Sy, My Sy", "MS?"),
            ("M, Xy M, M", "M"),
            ("Ly Dy, D", "D"),
            ("M, m M, M", "M"),
            ("M, Mu X", "M"),
            ("M S, M Su", "MS"),
            ("M S, M Su T", "MT"),
            ("M Sg Bwg Jcg Xgy", "MS?J?"),
            ("M Bwg, B", "-"),
            ("M, stop, Hg", "-"),
            ("M, stop, Hg, my Hg", "mH?"),
            ("M, Xg", "-"),
            ("M S, stop, s", "-"),
            ("M S, stop, Ly", "-"),
            ("M S, stop, s, my s", "ms"),
            ("M S, stop, N s", "Ns"),
            ("M m, stop, my", "m"),
            ("M Sc, stop, sy", "s"),
            ("Ly Dy, stop, dy", "d"),
            ("M S, reconnect, S", "-"),
        ] {
            let members = replay(listings);
            let mut found = String::from(members.main.map_or('-', letter));
            for companion in &members.companions {
                found.push(letter(companion.process));
                found.extend((!companion.is_required).then_some('?'));
            }
            assert_eq!(found, expected, "{listings}");
        }
    }
}

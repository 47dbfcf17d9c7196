//! Groups findings into *incidents*. Findings whose moments overlap, or follow each other closely, probably have one cause,
//! whatever their names are. A finding's *moment* is the period from the write that was missed to the wrong response.

use crate::files::contents::Contents;

/// Moments that are less than this far apart belong to one incident.
const GAP_NS: u64 = 1_000_000_000;

/// Whether the run had faults or maintenance, so that grouping its findings by time means something. Without them, a bug that
/// strikes at random has any number of incidents.
pub(crate) fn has_incidents(contents: &Contents<'_>) -> bool {
    contents.faults().next().is_some() || !contents.maintenance.is_empty()
}

/// A period with findings, in nanoseconds since the run began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Incident {
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
}

/// The incidents of a run, in the order of time.
#[derive(Debug)]
pub(crate) struct Incidents(Vec<Incident>);

impl Incidents {
    /// Merges the moments that overlap or are less than `GAP_NS` apart. Each is given by its start and end in ns.
    pub(crate) fn of(moments: impl Iterator<Item = (u64, u64)>) -> Self {
        let mut moments = Vec::from_iter(moments);
        moments.sort_unstable();

        let mut incidents: Vec<Incident> = Vec::new();
        for (from_ns, to_ns) in moments {
            match incidents.last_mut() {
                Some(last) if from_ns < last.to_ns.saturating_add(GAP_NS) => {
                    last.to_ns = last.to_ns.max(to_ns);
                }
                _ => incidents.push(Incident { from_ns, to_ns }),
            }
        }
        Self(incidents)
    }

    pub(crate) fn all(&self) -> &[Incident] {
        &self.0
    }

    /// The index of the first incident that ends at or after `from_ns`. For the start of a finding's moment, that is its
    /// incident.
    pub(crate) fn index_at(&self, from_ns: u64) -> usize {
        self.0.partition_point(|incident| incident.to_ns < from_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_that_overlap_or_nearly_do_are_one_incident() {
        let tenth = GAP_NS / 10;
        let moments =
            [(90, 91), (10, 50), (20, 21), (55, 56), (70, 70)].map(|(from, to)| (from * tenth, to * tenth));
        let incidents = Incidents::of(moments.into_iter());

        assert_eq!(moments.map(|(from_ns, _)| incidents.index_at(from_ns)), [2, 0, 0, 0, 1]);
        assert_eq!(incidents.all()[0], Incident { from_ns: 10 * tenth, to_ns: 56 * tenth });
    }
}

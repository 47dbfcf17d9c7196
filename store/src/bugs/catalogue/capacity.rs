//! The planted bugs of capacity.

use super::{Bug, Entry};

const NOISY: &str =
    "--workload noisy-neighbour --faults none --rate 100 --set capacity=table --slo quiet.goodput>=90%";

/// The ordinary load is within the capacity, whichever keys are in use.
const SURGE: &str = "--workload register --faults surge --rate 100 --set capacity=100 --set partitions=1 \
    --set burst-window=2s";

pub(super) const BUGS: &[Entry] = &[
    Entry {
        bug: Bug::ThrottlesAllTables,
        name: "throttles-all-tables",
        about: "a table that exceeds its capacity gets every table in its partitions throttled",
        stores: &["leader"],
        expect: &["slo-missed"],
        options: NOISY,
        quiet: "--workload register --faults none --set capacity=table",
    },
    Entry {
        bug: Bug::RejectionsCharged,
        name: "rejections-charged",
        about: "throttled requests consume capacity, so that a surge leaves a debt that outlasts it",
        stores: &["leader"],
        expect: &["metastable-failure"],
        options: SURGE,
        quiet: "--workload register --faults none --rate 100 --set capacity=1000",
    },
];

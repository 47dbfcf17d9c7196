//! Anomalies of fencing tokens and unique ids.

use super::NONLINEARIZABLE;
use super::descriptor::anomalies;

anomalies! {
    STALE_FENCING_TOKEN = "stale-fencing-token",
        about: "a lock's fencing token did not increase: it was granted twice, or after a greater one",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted,
        expected: Some("Each holder of a lock gets a greater fencing token than all holders before it.");
    DUPLICATE_ID = "duplicate-id",
        about: "the same id was generated twice",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: Certain(Other), outdated: false,
        script: Permitted, expected: Some("No two requests get the same id.");
}

//! The values of a fault's two events in the history.

use growler_plan::FaultEntry;
use serde_json::{Value, json};

use crate::fault::kind::FaultKind;
use crate::stage::FaultId;

/// The fault's detail, targets and index.
pub(super) fn heal_value(index: FaultId, planned: &FaultEntry) -> Value {
    let mut value = if planned.detail.is_object() { planned.detail.clone() } else { json!({}) };
    value["targets"] = json!(planned.targets);
    value["fault"] = json!(index);
    value
}

/// The same, with the fault's effects. The event follows the injection, so it also says how long that took.
pub(super) fn start_value(
    index: FaultId,
    planned: &FaultEntry,
    kind: &FaultKind,
    injection_ns: u64,
) -> Value {
    let mut value = heal_value(index, planned);
    value["injection_ns"] = json!(injection_ns);

    let effects = kind.recorded_effects();
    if !effects.is_empty() {
        value["effects"] = json!(effects);
    }
    value
}

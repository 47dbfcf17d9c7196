//! The functions of the protocol that a client may leave out.

use super::ExternalWorkload;
use crate::workload::Generator;

/// Removes a register. The history records it as a write of null.
pub const DELETE: &str = "delete";

/// The source of operations for a client that offers these functions. Optional ones widen the load.
#[must_use]
pub fn generator_for_client(workload: &ExternalWorkload, functions: &[String]) -> Box<dyn Generator> {
    workload.generator_for(functions.iter().any(|f| f == DELETE))
}

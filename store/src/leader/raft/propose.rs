//! Proposes a command at most once, and classifies the error as definite or indeterminate.

use std::sync::Arc;

use openraft::Raft;
use openraft::errors::{ClientWriteError, ForwardToLeader, RaftError};

use crate::compile_time::erased::Erased;
use crate::leader::protocol::command::Command;
use crate::leader::protocol::group::{NotLeader, ProposeError};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::types::TypeConfig;
use crate::leader::runtime::NodeContext;
use crate::leader::state_machine::machine::Machine;

pub(crate) type RaftHandle = Erased<Raft<TypeConfig, Machine>>;

pub(crate) fn not_leader(forward: &ForwardToLeader<TypeConfig>) -> NotLeader {
    NotLeader { hint: forward.leader_id }
}

pub(crate) async fn propose(
    raft: &RaftHandle,
    context: &Arc<NodeContext>,
    command: Command,
) -> Result<Outcome, ProposeError> {
    match context.boxed_scope(raft.client_write(command)).await {
        Ok(written) => Ok(written.data),
        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward))) => {
            Err(not_leader(&forward).into())
        }
        Err(RaftError::APIError(error)) => Err(ProposeError::Unknown(error.to_string())),
        Err(RaftError::Fatal(error)) => Err(ProposeError::Unknown(error.to_string())),
    }
}

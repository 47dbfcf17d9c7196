//! Proposes a command at most once, and classifies the error as definite or indeterminate.

use std::sync::Arc;

use openraft::Raft;
use openraft::errors::{ClientWriteError, ForwardToLeader, RaftError};

use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::group::{NotLeader, ProposeError};
use crate::leader::protocol::types::TypeConfig;
use crate::leader::runtime::NodeContext;
use crate::leader::state_machine::machine::Machine;

pub(crate) fn not_leader(forward: &ForwardToLeader<TypeConfig>) -> NotLeader {
    NotLeader { hint: forward.leader_id }
}

pub(crate) async fn propose(
    raft: &Raft<TypeConfig, Machine>,
    context: &Arc<NodeContext>,
    command: Command,
) -> Result<Reply, ProposeError> {
    // Boxed, since it has 5 kB, which every caller's future would hold and copy.
    match Box::pin(context.clone().scope(raft.client_write(command))).await {
        Ok(written) => Ok(written.data),
        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward))) => {
            Err(not_leader(&forward).into())
        }
        Err(RaftError::APIError(error)) => Err(ProposeError::Unknown(error.to_string())),
        Err(RaftError::Fatal(error)) => Err(ProposeError::Unknown(error.to_string())),
    }
}

//! Serves the peer requests of the leader mode.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::Serialize;

use super::capacity::Capacity;
use super::extensions::Extensions;
use super::global::regions::RegionRequest;
use super::protocol::cluster_message::Message;
use super::protocol::operation::Operation;
use super::protocol::outcome::Outcome;
use super::protocol::wire::{Answer, GroupId, Refusal, Request, encode};
use super::raft::raft_group::RaftGroup;
use super::raft::snapshot_transfer::Transfers;
use super::route::Router;
use super::state_machine::machine::SnapshotContent;
use super::topology::founding::Confirmation;
use super::topology::{joining, moves};
use crate::api::backend::BackendError;
use crate::peer::Service;

pub(crate) struct PeerService {
    pub(crate) router: Arc<Router>,
    pub(crate) capacity: Arc<Capacity>,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) confirmation: Arc<Confirmation>,
    pub(crate) extensions: Arc<Extensions>,
}

#[async_trait]
impl Service for PeerService {
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes> {
        if !self.confirmation.admits().await {
            return None;
        }
        if let Some(message) = Message::decode(&request) {
            return match message {
                Ok(message) => self.answer_message(message).await,
                Err(why) => encode(&Err::<(), _>(why)).ok(),
            };
        }
        if let Some(global_tables) = &self.extensions.global_tables
            && let Some(request) = RegionRequest::decode(&request)
        {
            return Box::pin(global_tables.respond(request)).await;
        }
        let answer = match postcard::from_bytes(&request) {
            Ok(request) => self.answer_request(from, request).await.unwrap_or_else(Answer::Refused),
            Err(error) => Answer::Refused(format!("a request that cannot be read: {error}")),
        };
        encode(&answer).inspect_err(|error| tracing::error!(%error, "an answer that cannot be written")).ok()
    }
}

impl PeerService {
    async fn serve(&self, group: GroupId, within_ms: u32, operation: Operation) -> Result<Outcome, Refusal> {
        self.router.serve(group, operation, Duration::from_millis(within_ms.into())).await
    }

    /// The rare requests are boxed, so that the future of every ordinary one stays small.
    async fn answer_message(&self, message: Message) -> Option<Bytes> {
        fn respond<T: Serialize>(response: Result<T, BackendError>) -> Option<Bytes> {
            encode(&response.map_err(|error| error.to_string())).ok()
        }
        match message {
            Message::Forward { group, within_ms, operation } => {
                respond(Ok(self.serve(group, within_ms, operation).await))
            }
            Message::Map { newer_than } => {
                respond(Ok(Some(self.router.map()).filter(|map| map.version > newer_than)))
            }
            Message::Report { moving } => respond(Ok(Box::pin(moves::report(&self.router, &moving)).await)),
            Message::Step { group, since, step } => {
                Box::pin(moves::take_step(&self.router, group, since, step)).await;
                respond(Ok(()))
            }
            Message::Read { group, operation } => {
                let absent = || Err(BackendError::Unavailable(format!("this node has no group {group}")));
                respond(self.router.read_here(group, &operation).unwrap_or_else(absent))
            }
            Message::Usage(report) => respond(self.capacity.allocate(report)),
            Message::Join(node) => respond(Box::pin(joining::admit(&self.router, &node)).await),
        }
    }

    /// The error says why the request was refused. The rare requests are boxed here too.
    async fn answer_request(&self, from: &str, request: Request) -> Result<Answer, String> {
        let outcome = match request {
            Request::Append(group, mut rpc) => {
                let member = self.member(group)?;
                moves::skip_catch_up(&self.router, group, &mut rpc);
                member.append(rpc).await.map(Answer::Append)
            }
            Request::Vote(group, rpc) => Box::pin(self.member(group)?.vote(rpc)).await.map(Answer::Vote),
            Request::PreVote(group, rpc) => {
                Box::pin(self.member(group)?.pre_vote(rpc)).await.map(Answer::Vote)
            }
            Request::Transfer(group, rpc) => {
                Box::pin(self.member(group)?.transferred(rpc)).await.map(Answer::Transfer)
            }
            Request::SnapshotPiece { group, transfer, piece, bytes } => {
                self.member(group)?;
                self.transfers.take_piece((from.to_owned(), group), transfer, piece, bytes).await?;
                Ok(Answer::PieceTaken)
            }
            Request::SnapshotEnd { group, transfer, pieces, vote, meta } => {
                let member = self.member(group)?;
                let spool = self.transfers.finish(&(from.to_owned(), group), transfer, pieces)?;
                let content = SnapshotContent::Local(Box::new(spool.into()));
                Box::pin(member.install_content(vote, *meta, content)).await.map(Answer::Snapshot)
            }
        };
        outcome.map_err(|error| error.to_string())
    }

    fn member(&self, group: GroupId) -> Result<Arc<RaftGroup>, String> {
        self.router.member(group).ok_or_else(|| format!("this node has no group {group}"))
    }
}

//! What a node of the leader style answers its peers.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::Serialize;

use super::capacity::Capacity;
use super::extensions::Extensions;
use super::global::regions::RegionRequest;
use super::protocol::cluster_message::Message;
use super::protocol::wire::{Answer, GroupId, Request, encode};
use super::raft::raft_group::{NotServed, RaftGroup};
use super::raft::snapshot_transfer::Transfers;
use super::route::Router;
use super::topology::founding::Confirmation;
use super::topology::joining;
use super::topology::moves;
use crate::api::BackendError;
use crate::peer::Service;

/// Answers for this node.
pub(crate) struct PeerService {
    router: Arc<Router>,
    capacity: Arc<Capacity>,
    transfers: Arc<Transfers>,
    confirmation: Arc<Confirmation>,
    extensions: Arc<Extensions>,
}

#[async_trait]
impl Service for PeerService {
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes> {
        if !self.confirmation.admits().await {
            return None;
        }
        if let Some(message) = Message::decode(&request) {
            return match message {
                // Boxed, so that the future of every ordinary request stays small.
                Ok(message) => Box::pin(self.answer_message(message)).await,
                Err(why) => encode(&Err::<(), _>(why)).ok(),
            };
        }
        if let Some(global_tables) = &self.extensions.global_tables
            && let Some(request) = RegionRequest::decode(&request)
        {
            return Box::pin(global_tables.respond(request)).await;
        }
        let answer = match postcard::from_bytes(&request) {
            Ok(request) => self.answer_request(from, request).await,
            Err(error) => Answer::Refused(format!("a request that cannot be read: {error}")),
        };
        match encode(&answer) {
            Ok(answer) => Some(answer),
            Err(error) => {
                tracing::error!(%error, "an answer that cannot be written");
                None
            }
        }
    }
}

impl PeerService {
    pub(crate) fn new(
        router: Arc<Router>,
        capacity: Arc<Capacity>,
        transfers: Arc<Transfers>,
        confirmation: Arc<Confirmation>,
        extensions: Arc<Extensions>,
    ) -> Self {
        Self { router, capacity, transfers, confirmation, extensions }
    }

    async fn answer_message(&self, message: Message) -> Option<Bytes> {
        fn respond<T: Serialize>(response: Result<T, BackendError>) -> Option<Bytes> {
            encode(&response.map_err(|error| error.to_string())).ok()
        }
        match message {
            Message::Map { newer_than } => {
                respond(Ok(Some(self.router.map()).filter(|map| map.version > newer_than)))
            }
            Message::Report { moving } => respond(Ok(moves::report(&self.router, &moving).await)),
            Message::Step { group, since, step } => {
                moves::take_step(&self.router, group, since, step).await;
                respond(Ok(()))
            }
            Message::Read { group, operation } => {
                let absent = || Err(BackendError::Unavailable(format!("this node has no group {group}")));
                respond(self.router.read_here(group, &operation).unwrap_or_else(absent))
            }
            Message::Usage(report) => respond(self.capacity.allocate(report)),
            Message::Join(node) => respond(joining::admit(&self.router, &node).await),
        }
    }

    async fn answer_request(&self, from: &str, request: Request) -> Answer {
        let outcome = match request {
            Request::Append(group, mut rpc) => match self.member(group) {
                Ok(member) => {
                    moves::skip_catch_up(&self.router, group, &mut rpc);
                    member.append(rpc).await.map(Answer::Append)
                }
                Err(refused) => return refused,
            },
            Request::Vote(group, rpc) => match self.member(group) {
                Ok(member) => member.vote(rpc).await.map(Answer::Vote),
                Err(refused) => return refused,
            },
            Request::PreVote(group, rpc) => match self.member(group) {
                Ok(member) => member.pre_vote(rpc).await.map(Answer::Vote),
                Err(refused) => return refused,
            },
            Request::Transfer(group, rpc) => match self.member(group) {
                Ok(member) => member.transferred(rpc).await.map(Answer::Transfer),
                Err(refused) => return refused,
            },
            Request::SnapshotPiece { group, transfer, piece, bytes } => {
                return match self.member(group) {
                    Ok(_) => {
                        self.transfers.take_piece((from.to_owned(), group), transfer, piece, bytes).await
                    }
                    Err(refused) => refused,
                };
            }
            Request::SnapshotEnd { group, transfer, pieces, vote, meta } => {
                let member = match self.member(group) {
                    Ok(member) => member,
                    Err(refused) => return refused,
                };
                match self.transfers.finish(&(from.to_owned(), group), transfer, pieces) {
                    Ok(chunks) => member.install(vote, *meta, chunks).await.map(Answer::Snapshot),
                    Err(refused) => return refused,
                }
            }
            Request::Forward { group, within_ms, operation } => {
                let within = Duration::from_millis(u64::from(within_ms));
                return Answer::Forwarded(self.router.serve(group, operation, within).await);
            }
        };
        outcome.unwrap_or_else(|error: NotServed| Answer::Refused(error.to_string()))
    }

    fn member(&self, group: GroupId) -> Result<Arc<RaftGroup>, Answer> {
        let unknown = || Answer::Refused(format!("this node has no group {group}"));
        self.router.member(group).ok_or_else(unknown)
    }
}

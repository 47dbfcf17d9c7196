//! openraft's network, over the node's links to its peers.
//!
//! One link per peer carries all groups. Snapshots use the bulk lane, in pieces, so that a heartbeat never waits behind one.
//! openraft gets `Unreachable` if the peer cannot be dialled (back off), and `Network` if no response came (retry). A
//! pre-vote is really sent to the peer; without a response it is not granted.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::{self, BoxFuture};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, Stream, StreamExt};
use openraft::alias::SnapshotOf;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{AnyError, EmptyNode, LogIdOptionExt, RaftNetworkFactory};

use super::compaction::Retention;
use super::peers::Peers;
use super::pipeline::Pipeline;
use super::snapshot_transfer::{PIECE, PIECE_BYTES, installation};
use crate::leader::protocol::types::{NodeId, TypeConfig, Vote};
use crate::leader::protocol::wire::{Answer, GroupId, Request, encode};
use crate::leader::runtime::NodeContext;
use crate::leader::state_machine::machine::SnapshotContent;
use crate::peer::{CallError, Links};
use crate::world::Clock;

/// How long a follower may take to write entries to its disk.
const APPEND: Duration = Duration::from_millis(1500);

/// Makes one group's clients to its peers.
#[derive(Clone, Debug)]
pub struct GroupNetwork {
    group: GroupId,
    peers: Arc<Peers>,
    transfers: Arc<AtomicU64>,
    pub(super) retention: Arc<Retention>,
}

impl GroupNetwork {
    /// The network of one group. `transfers` numbers the snapshots that this node sends; its start
    /// should differ from one life of the node to the next.
    pub fn new(group: GroupId, peers: Arc<BTreeMap<NodeId, Links>>, transfers: Arc<AtomicU64>) -> Self {
        Self::over(group, Arc::new(Peers::new(Arc::unwrap_or_clone(peers))), transfers)
    }

    /// The same over links that follow the partition map.
    pub(crate) fn over(group: GroupId, peers: Arc<Peers>, transfers: Arc<AtomicU64>) -> Self {
        Self { group, peers, transfers, retention: Arc::default() }
    }

    /// Whether no peer was heard for this long.
    pub(crate) fn silent_for(&self, silence: Duration) -> bool {
        self.peers.silent_for(silence)
    }
}

impl RaftNetworkFactory<TypeConfig> for GroupNetwork {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeId, _node: &EmptyNode) -> PeerClient {
        PeerClient {
            group: self.group,
            target,
            peers: self.peers.clone(),
            clock: NodeContext::current().clock(),
            transfers: self.transfers.clone(),
            retention: self.retention.clone(),
        }
    }
}

/// One group's client to one peer.
#[derive(Debug)]
pub struct PeerClient {
    group: GroupId,
    target: NodeId,
    peers: Arc<Peers>,
    clock: Arc<dyn Clock>,
    transfers: Arc<AtomicU64>,
    retention: Arc<Retention>,
}

/// The responses to a stream of appends.
type Answers<'a> =
    Result<BoxStream<'a, Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>>, RPCError<TypeConfig>>;

impl PeerClient {
    /// Even a request without entries waits for the follower's disk, behind earlier ones. openraft abandons heartbeats
    /// sooner.
    async fn append(
        &self,
        rpc: AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        let next = rpc.entries.last().map(|last| last.log_id.index + 1);
        match self.call(false, &Request::Append(self.group, rpc), APPEND).await? {
            Answer::Append(AppendEntriesResponse::Success)
                if next.is_some_and(|next| self.retention.has_given_up(next)) =>
            {
                Err(NetworkError::new(&AnyError::error("the follower is too far behind")).into())
            }
            Answer::Append(answer) => Ok(answer),
            other => Err(unfit(other)),
        }
    }

    async fn call(
        &self,
        bulk: bool,
        request: &Request,
        deadline: Duration,
    ) -> Result<Answer, RPCError<TypeConfig>> {
        let link =
            self.peers.link(self.target, bulk).map_err(|why| Unreachable::new(&AnyError::error(why)))?;
        let body = encode(request).map_err(|error| NetworkError::new(&error))?;
        let body = link.call(body, deadline).await.map_err(|error| match error {
            CallError::NotSent { .. } => RPCError::Unreachable(Unreachable::new(&error)),
            CallError::Lost { .. } => RPCError::Network(NetworkError::new(&error)),
        })?;
        postcard::from_bytes(&body).map_err(|error| NetworkError::new(&error).into())
    }
}

/// The error for a refusal, or a response of the wrong type.
fn unfit(answer: Answer) -> RPCError<TypeConfig> {
    let reason = match answer {
        Answer::Refused(reason) => reason,
        other => format!("an answer that does not fit its request: {other:?}"),
    };
    Unreachable::new(&AnyError::error(reason)).into()
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotContent;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.append(rpc).await
    }

    fn stream_append<'s, S>(&'s mut self, requests: S, _option: RPCOption) -> BoxFuture<'s, Answers<'s>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let this = &*self;
        let send = Box::new(move |rpc| this.append(rpc).boxed());
        future::ok(Pipeline::new(requests.boxed(), send, &*this.clock).boxed()).boxed()
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(false, &Request::Vote(self.group, rpc), option.hard_ttl()).await? {
            Answer::Vote(answer) => Ok(answer),
            other => Err(unfit(other)),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(false, &Request::PreVote(self.group, rpc), option.hard_ttl()).await? {
            Answer::Vote(answer) => Ok(answer),
            other => Err(unfit(other)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotContent>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => Ok(sent?),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.call(false, &Request::Transfer(self.group, rpc), option.hard_ttl()).await? {
            Answer::Transfer(answer) => Ok(answer),
            other => Err(unfit(other)),
        }
    }
}

impl PeerClient {
    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotContent>,
    ) -> Result<SnapshotResponse<TypeConfig>, RPCError<TypeConfig>> {
        let group = self.group;
        let transfer = self.transfers.fetch_add(1, Ordering::Relaxed);
        let SnapshotContent::Local(mut content) = snapshot.snapshot else {
            return Err(Unreachable::new(&AnyError::error("only a node's own snapshot can be sent")).into());
        };
        self.retention.note_snapshot(self.target, snapshot.meta.last_log_id.next_index());
        let mut piece = 0;
        while let Some(bytes) = content.next_chunk(PIECE_BYTES).map_err(|error| Unreachable::new(&error))? {
            let request = Request::SnapshotPiece { group, transfer, piece, bytes };
            match self.call(true, &request, PIECE).await? {
                Answer::PieceTaken => piece += 1,
                other => return Err(unfit(other)),
            }
        }
        let end =
            Request::SnapshotEnd { group, transfer, pieces: piece, vote, meta: Box::new(snapshot.meta) };
        match self.call(true, &end, installation(piece)).await? {
            Answer::Snapshot(answer) => Ok(answer),
            other => Err(unfit(other)),
        }
    }
}

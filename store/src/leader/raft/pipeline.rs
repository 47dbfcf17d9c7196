//! Pipelined replication: a leader sends entries to a follower without waiting for the responses to earlier ones.
//!
//! A message costs far more than an entry in it, so two kinds of request wait for [`LINGER`], as in Nagle's algorithm (RFC
//! 896): one with entries while an earlier request is open, and one without entries, which only carries the commit position
//! and is dropped if entries follow. With fast responses one request is in flight; on a long link or with a slow disk, up to
//! [`WINDOW`]. Responses are returned in request order. The follower rejects a request that overtakes its predecessor, and
//! it is resent.
//!
//! Invariant: a response never acknowledges a later request. openraft takes a response to acknowledge *all* requests that
//! end with the same entry, and dates the leader's lease and its strong reads by the latest of them. So the response to a
//! request that was followed by one without entries is withheld; the next response implies it.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, FuturesOrdered};
use futures_util::{FutureExt, Stream, StreamExt};
use openraft::entry::RaftEntry;
use openraft::errors::RPCError;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, StreamAppendResult};

use crate::leader::protocol::types::{LogId, TypeConfig};
use crate::world::Clock;

/// How many requests may be unanswered.
const WINDOW: usize = 16;

/// How long a request waits for entries that could go with it.
const LINGER: Duration = Duration::from_millis(3);

type Request = AppendEntriesRequest<TypeConfig>;
type Answered<'a> = BoxFuture<'a, Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>>>;

/// Sends one request.
pub(crate) type Sender<'a> = Box<dyn FnMut(Request) -> Answered<'a> + Send + 'a>;

/// The responses to a stream of requests. It ends with the first that is not a full success.
pub(crate) struct Pipeline<'a> {
    /// None when they have ended.
    requests: Option<BoxStream<'a, Request>>,
    send: Sender<'a>,
    clock: &'a dyn Clock,
    answers: FuturesOrdered<Answered<'a>>,
    /// The request behind each of `answers`.
    sent: VecDeque<Sent>,
    /// Ends when the next request need not wait for the answers any longer.
    pause: Option<BoxFuture<'static, ()>>,
    /// A request without entries, and until when it waits.
    held: Option<(Request, BoxFuture<'static, ()>)>,
}

struct Sent {
    previous: Option<LogId>,
    last: Option<LogId>,
    /// A later request ends with the same entry.
    is_repeated: bool,
}

impl<'a> Pipeline<'a> {
    pub(crate) fn new(requests: BoxStream<'a, Request>, send: Sender<'a>, clock: &'a dyn Clock) -> Self {
        let (answers, sent) = (FuturesOrdered::new(), VecDeque::new());
        Self { requests: Some(requests), send, clock, answers, sent, pause: None, held: None }
    }

    /// The next request that is due.
    fn poll_request(&mut self, context: &mut Context<'_>) -> Option<Request> {
        let mut is_over = |time: &mut BoxFuture<'static, ()>| time.poll_unpin(context).is_ready();
        self.pause.take_if(|pause| self.sent.is_empty() || is_over(pause));
        if self.pause.is_some() || self.sent.len() >= WINDOW {
            return None;
        }
        while let Some(Poll::Ready(next)) = self.requests.as_mut().map(|all| all.poll_next_unpin(context)) {
            let Some(request) = next else {
                self.requests = None;
                break;
            };
            let held = self.held.take();
            if !request.entries.is_empty() {
                return Some(request);
            }
            if let Some(before) = self.sent.back_mut() {
                before.is_repeated = true;
            }
            self.held = Some((request, held.map_or_else(|| self.clock.sleep(LINGER), |(_, until)| until)));
        }
        // A heartbeat is a stream of one request: nothing can follow it.
        let is_last = self.requests.is_none();
        let due = self.held.take_if(|(_, until)| is_last || until.poll_unpin(context).is_ready());
        due.map(|(request, _)| request)
    }

    fn start(&mut self, request: Request) {
        let previous = request.prev_log_id;
        let last = request.entries.last().map(RaftEntry::log_id).or(previous);
        self.pause = (last != previous).then(|| self.clock.sleep(LINGER));
        self.sent.push_back(Sent { previous, last, is_repeated: false });
        self.answers.push_back((self.send)(request));
    }

    /// The next answer that is passed on; none when no request is open.
    fn poll_answer(&mut self, context: &mut Context<'_>) -> Poll<Option<<Self as Stream>::Item>> {
        loop {
            let answer = ready!(self.answers.poll_next_unpin(context));
            let Some((answer, sent)) = answer.zip(self.sent.pop_front()) else { return Poll::Ready(None) };
            if !matches!(answer, Ok(AppendEntriesResponse::Success)) {
                (self.requests, self.held, self.answers) = (None, None, FuturesOrdered::new());
                self.sent.clear();
            } else if sent.is_repeated {
                continue;
            }
            return Poll::Ready(Some(
                answer.map(|answer| answer.into_stream_result(sent.previous, sent.last)),
            ));
        }
    }
}

impl Stream for Pipeline<'_> {
    type Item = Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Poll::Ready(Some(answer)) = self.poll_answer(context) {
                return Poll::Ready(Some(answer));
            }
            match self.poll_request(context) {
                Some(request) => self.start(request),
                None if self.requests.is_none() && self.sent.is_empty() => return Poll::Ready(None),
                None => return Poll::Pending,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use openraft::testing::log_id;
    use parking_lot::Mutex;
    use tokio::sync::oneshot;

    use super::*;
    use crate::leader::protocol::types::{Entry, Vote};
    use crate::world::{ManualClock, Mono};

    /// What a follower was sent: how many entries, and where its answer goes.
    type Follower = Mutex<VecDeque<(usize, oneshot::Sender<AppendEntriesResponse<TypeConfig>>)>>;

    /// A pipeline of requests with so many entries each; more might follow.
    fn pipeline<'a>(sizes: Vec<u64>, follower: &'a Follower, clock: &'a ManualClock) -> Pipeline<'a> {
        let id = |index| log_id::<TypeConfig>(1, 1, index);
        let requests = sizes.into_iter().scan(0, move |last, size| {
            let previous = std::mem::replace(last, *last + size);
            let entries = (previous + 1..=*last).map(|index| Entry::new_blank(id(index))).collect();
            let vote = Vote::new_committed(1, 1);
            Some(Request { vote, prev_log_id: Some(id(previous)), entries, leader_commit: None })
        });
        let send = |request: Request| {
            let (answer, answered) = oneshot::channel();
            follower.lock().push_back((request.entries.len(), answer));
            answered.map(|answer| Ok(answer.unwrap())).boxed()
        };
        Pipeline::new(stream::iter(requests).chain(stream::pending()).boxed(), Box::new(send), clock)
    }

    /// Up to where the follower is said to have the log, answer by answer, while much time passes.
    fn acknowledged(pipeline: &mut Pipeline<'_>, clock: &ManualClock) -> Vec<Option<u64>> {
        let step = |_| {
            clock.advance(LINGER);
            Some(pipeline.next().now_or_never()??.unwrap().ok().flatten().map(|last| last.index))
        };
        (0..100).filter_map(step).collect()
    }

    fn answer(follower: &Follower, index: usize, answer: AppendEntriesResponse<TypeConfig>) -> usize {
        let (entries, to) = follower.lock().remove(index).unwrap();
        to.send(answer).unwrap();
        entries
    }

    #[test]
    fn a_window_of_requests_is_under_way_and_answered_in_order_until_one_is_refused() {
        let (follower, clock) = (Follower::default(), ManualClock::new(Mono(0), 0));
        let mut pipeline = pipeline(vec![2; 50], &follower, &clock);
        assert_eq!((acknowledged(&mut pipeline, &clock), follower.lock().len()), (vec![], WINDOW));
        answer(&follower, 1, AppendEntriesResponse::Success);
        assert_eq!(acknowledged(&mut pipeline, &clock), []);
        answer(&follower, 0, AppendEntriesResponse::Success);
        assert_eq!(
            (acknowledged(&mut pipeline, &clock), follower.lock().len()),
            (vec![Some(2), Some(4)], WINDOW)
        );
        answer(&follower, 0, AppendEntriesResponse::Conflict);
        answer(&follower, 0, AppendEntriesResponse::Success);
        assert_eq!(acknowledged(&mut pipeline, &clock), [None]);
        assert!(matches!(pipeline.next().now_or_never(), Some(None)));
    }

    #[test]
    fn no_answer_vouches_for_a_later_request_whether_that_is_sent_or_left_out() {
        for (sizes, second, last) in [(vec![2, 0], 0, 2), (vec![2, 0, 0, 3], 3, 5)] {
            let (follower, clock) = (Follower::default(), ManualClock::new(Mono(0), 0));
            let mut pipeline = pipeline(sizes, &follower, &clock);
            assert_eq!((acknowledged(&mut pipeline, &clock), follower.lock().len()), (vec![], 2));
            answer(&follower, 0, AppendEntriesResponse::Success);
            assert_eq!(acknowledged(&mut pipeline, &clock), []);
            assert_eq!(answer(&follower, 0, AppendEntriesResponse::Success), second);
            assert_eq!(acknowledged(&mut pipeline, &clock), [Some(last)]);
        }
    }
}

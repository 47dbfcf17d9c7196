//! Forwards requests to the server, and injects one kind of error into some of them.

use std::sync::atomic::{AtomicU64, Ordering};

use rand::RngExt;
use serde_json::{Value, json};

use crate::lies::{How, Lie, find, list};
use crate::request::Request;
use crate::upstream::{Answer, Upstream};

pub(crate) struct Injector {
    upstream: Upstream,
    lie: Option<&'static Lie>,
    one_in: u64,
    rejections: u64,
    attempts: AtomicU64,
    lied: AtomicU64,
}

impl Injector {
    pub(crate) fn new(
        upstream: Upstream,
        breaks: &str,
        one_in: u64,
        rejections: Option<u64>,
    ) -> anyhow::Result<Self> {
        let lie = if breaks == "nothing" { None } else { Some(find(breaks)?) };
        let rejections = rejections.unwrap_or(u64::MAX);
        Ok(Self { upstream, lie, one_in: one_in.max(1), rejections, attempts: 0.into(), lied: 0.into() })
    }

    pub(crate) async fn answer(&self, call: Request) -> anyhow::Result<Answer> {
        match self.lie.filter(|lie| (lie.concerns)(&call)).map(|lie| &lie.how) {
            Some(How::Instead(tell)) if self.lies_now() => tell(&self.upstream, call).await,
            Some(How::Afterwards(change)) => {
                let right = self.upstream.ask(&call).await?;
                let mut wrong = right.clone();
                change(&mut wrong);
                Ok(if wrong != right && self.lies_now() { wrong } else { right })
            }
            Some(How::Each(member, change)) => {
                let mut answer = self.upstream.ask(&call).await?;
                if let Some(all) = list(&mut answer, member) {
                    (0..all.len()).rev().filter(|_| self.lies_now()).for_each(|at| change(all, at));
                }
                Ok(answer)
            }
            Some(How::Reject) if self.attempts.fetch_add(1, Ordering::Relaxed) < self.rejections => {
                let error = "com.amazon.coral.validate#ValidationException";
                let message = format!("a parameter of this {} request is not supported", call.operation);
                Ok((400, json!({"__type": error, "message": message})))
            }
            _ => self.upstream.ask(&call).await,
        }
    }

    /// Counts an attempt, and draws whether it is broken.
    fn lies_now(&self) -> bool {
        let lies = rand::rng().random_range(0..self.one_in) == 0;
        self.attempts.fetch_add(1, Ordering::Relaxed);
        self.lied.fetch_add(u64::from(lies), Ordering::Relaxed);
        lies
    }

    pub(crate) fn summary(&self) -> Value {
        let [attempts, lied] = [&self.attempts, &self.lied].map(|count| count.load(Ordering::Relaxed));
        json!({"attempts": attempts, "broken": lied})
    }
}

//! Adapts the node's clock to hyper's timer.
//!
//! hyper uses `Instant`, which only the host can create. So one is taken when the timer is made, and all others are offsets
//! from it.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use hyper::rt::{Sleep, Timer};
use parking_lot::Mutex;

use super::clock::{Clock, Mono};

/// Times what hyper waits for by a node's clock.
#[derive(Clone, Debug)]
pub(crate) struct HttpTimer {
    clock: Arc<dyn Clock>,
    made: (Instant, Mono),
}

impl HttpTimer {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        let made = (Instant::now(), clock.now());
        Self { clock, made }
    }
}

impl Timer for HttpTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        Box::pin(NodeSleep(Mutex::new(self.clock.sleep(duration))))
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        let deadline = self.made.1 + deadline.saturating_duration_since(self.made.0);
        Box::pin(NodeSleep(Mutex::new(self.clock.sleep_until(deadline))))
    }

    fn now(&self) -> Instant {
        self.made.0 + (self.clock.now() - self.made.1)
    }
}

/// hyper requires `Sync`. The mutex provides that, and is never locked.
struct NodeSleep(Mutex<BoxFuture<'static, ()>>);

impl Future for NodeSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.0.get_mut().as_mut().poll(context)
    }
}

impl Sleep for NodeSleep {}

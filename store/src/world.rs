//! A node's environment: clock, disk, network, randomness and tasks, all injected.
//!
//! The store reads the time, opens files, dials sockets, draws random numbers and starts tasks only through its [`World`]. A
//! real process gets the host's parts ([`HostClock`], [`HostDisk`] or [`VolatileDisk`], [`TokioNet`], [`TokioSpawn`]). A
//! test gets simulated ones ([`ManualClock`], [`SimDisk`], [`SimNet`], [`OneThread`]), so a whole cluster runs in one
//! process, in virtual time.
//!
//! A part must not keep global state or bypass another part, as a disk that read the host's clock would.
//!
//! # Simulation
//!
//! A seed does not repeat a simulated run byte for byte, for these reasons:
//!
//! - Secrets and handshake challenges must use system randomness.
//! - Tokio wakes `watch` receivers in random order, seedable only with `--cfg tokio_unstable`. This reorders openraft's
//!   messages.
//! - Hyper takes the `Date` header from the host clock.
//! - Openraft uses `tokio::spawn`, so the runtime must be single-threaded.
//!
//! With system randomness and the date fixed externally, runs send identical bytes. Hash seeds play no part.

mod clock;
mod clock_page;
mod disk;
mod extents;
mod host_disk;
mod http_timer;
mod manual_clock;
mod memory_disk;
mod net;
mod platform;
mod rng;
mod seldom;
mod sim_disk;
mod sim_net;
mod spawn;
mod volatile_disk;

use std::sync::Arc;

pub use clock::{Clock, HostClock, Mono, WallNanos};
pub use clock_page::{ClockPage, ClockPageError};
pub use disk::{Disk, DiskFile, DiskLock, OpenMode};
pub use host_disk::HostDisk;
pub(crate) use host_disk::is_read_only;
pub(crate) use http_timer::HttpTimer;
pub use manual_clock::ManualClock;
pub use net::{BoxStream, Listener, Net, Stream, TokioNet};
pub use rng::Rng;
pub(crate) use seldom::Seldom;
pub use sim_disk::{Crash, SimDisk};
pub use sim_net::SimNet;
pub use spawn::{InlineSpawn, Job, OneThread, Spawn, Task, TokioSpawn};
pub use volatile_disk::VolatileDisk;

/// Everything outside the store that one node may use. Cloning shares the same parts.
#[derive(Clone, Debug)]
pub struct World {
    /// Monotonic and wall-clock time, and sleeping.
    pub clock: Arc<dyn Clock>,
    /// The node's data directory.
    pub disk: Arc<dyn Disk>,
    /// Connections to peers, and listening for them and for clients.
    pub net: Arc<dyn Net>,
    /// The node's seeded randomness, by named stream.
    pub rng: Rng,
    /// Tasks and blocking jobs.
    pub spawn: Arc<dyn Spawn>,
}

impl World {
    /// Runs a blocking job off the threads that serve requests, and returns its result; none if the node stops first.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        self.spawn.blocking(Box::new(move || drop(sender.send(job()))));
        receiver.await.ok()
    }
}

//! Receives snapshots piece by piece, onto the disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::engine::{Engine, Spool};
use crate::leader::protocol::wire::GroupId;
use crate::world::{Clock, Mono};

/// How long one piece may take.
pub(crate) const PIECE: Duration = Duration::from_secs(5);
/// The size of a piece, in bytes.
pub(crate) const PIECE_BYTES: usize = 256 << 10;
/// A transfer that is silent for this long was abandoned by its sender.
const ABANDONED: Duration = Duration::from_secs(15);

const MISSING: &str = "pieces of the snapshot are missing";

/// How long the installation of so many pieces may take: it allows for a disk that writes 1 MiB a second.
pub(crate) fn installation(pieces: u32) -> Duration {
    PIECE + Duration::from_millis(250) * pieces
}

/// The sending node, and the group.
type Source = (String, GroupId);

/// The snapshots that this node is receiving.
pub(crate) struct Transfers {
    engine: Engine,
    clock: Arc<dyn Clock>,
    incoming: Mutex<BTreeMap<Source, Incoming>>,
}

struct Incoming {
    transfer: u64,
    /// How many pieces are in the spool.
    pieces: u32,
    spool: Spool,
    heard: Mono,
}

impl Transfers {
    pub(crate) fn new(engine: Engine, clock: Arc<dyn Clock>) -> Self {
        Self { engine, clock, incoming: Mutex::default() }
    }

    /// Stores the next piece. A first piece replaces an earlier transfer from the same source.
    pub(crate) async fn take_piece(
        &self,
        source: Source,
        transfer: u64,
        piece: u32,
        bytes: Bytes,
    ) -> Result<(), String> {
        let heard = self.clock.now();
        // The transfer is out of the map during the write, so an error or a cancelled request deletes it.
        let incoming = match piece {
            0 => {
                self.incoming.lock().remove(&source);
                Some(Incoming { transfer, pieces: 0, spool: self.engine.spool(), heard })
            }
            _ => self.remove(&source, transfer, piece),
        };
        let incoming = incoming.ok_or(MISSING)?;
        incoming.spool.append(bytes).await.map_err(|error| format!("cannot store the snapshot: {error}"))?;
        // A transfer that began meanwhile is the newer one.
        self.incoming.lock().entry(source).or_insert(Incoming { pieces: piece + 1, heard, ..incoming });
        Ok(())
    }

    /// Ends a transfer.
    pub(crate) fn finish(&self, source: &Source, transfer: u64, pieces: u32) -> Result<Spool, &'static str> {
        self.remove(source, transfer, pieces).map(|incoming| incoming.spool).ok_or(MISSING)
    }

    fn remove(&self, source: &Source, transfer: u64, pieces: u32) -> Option<Incoming> {
        let mut incoming = self.incoming.lock();
        incoming.get(source).filter(|known| known.transfer == transfer && known.pieces == pieces)?;
        incoming.remove(source)
    }

    /// Deletes abandoned transfers, for as long as it is polled.
    pub(crate) async fn sweep(self: Arc<Self>) {
        loop {
            self.clock.sleep(ABANDONED).await;
            let now = self.clock.now();
            self.incoming.lock().retain(|_, incoming| now - incoming.heard < ABANDONED);
        }
    }
}

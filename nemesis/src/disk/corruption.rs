//! Seeded damage to a file that holds data.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;

use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::undo::SECTOR;
use super::volume::Volume;
use crate::cluster::Corruption;
use crate::cluster::file_patterns::FilePatterns;

/// The most bits that are flipped.
const FLIPS: usize = 3;
/// How many files count as recently written.
const RECENT: usize = 4;
/// How much is read at a time.
const CHUNK: u64 = 256 * SECTOR;

/// Damages one of the files that match, and says how. `None` if none of them holds data.
pub(super) fn corrupt(
    volume: &mut Volume,
    among: &FilePatterns,
    how: Corruption,
    seed: u64,
) -> io::Result<Option<String>> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut files = volume.tree.files();
    files.retain(|(path, _, inode)| inode.len > 0 && among.matches(path));
    files.sort_by_key(|(_, _, inode)| Reverse(inode.modified));
    // A database may have a thousand files that it never reads. Those written last hold the workload's data.
    let candidates = if rng.random_bool(0.75) { files.len().min(RECENT) } else { files.len() };
    files[..candidates].sort_by_key(|(_, id, _)| *id);
    files[..candidates].shuffle(&mut rng);
    let files: Vec<_> = files.into_iter().map(|(path, id, inode)| (path, id, inode.len)).collect();
    for (path, id, len) in files {
        let offsets = sample_data(volume, id, len, &mut rng)?;
        let Some(&offset) = offsets.choose(&mut rng) else { continue };
        let damage = match how {
            Corruption::Truncate => {
                volume.resize(id, offset)?;
                format!("truncated from {len} to {offset} bytes")
            }
            Corruption::BitFlip => {
                for &offset in &offsets {
                    let byte = volume.read(id, offset, 1)?[0];
                    volume.write(id, offset, &[byte ^ (1 << rng.random_range(0..8))])?;
                }
                let offsets: Vec<_> = offsets.iter().map(u64::to_string).collect();
                format!("flipped a bit at byte {}", offsets.join(", "))
            }
        };
        return Ok(Some(format!("{}: {damage}", path.display())));
    }
    Ok(None)
}

/// The offsets of a few bytes that are not zero, in order. Zeros are mostly preallocated space, which nothing reads.
fn sample_data(volume: &mut Volume, id: u64, len: u64, rng: &mut ChaCha8Rng) -> io::Result<Vec<u64>> {
    let (mut sectors, mut seen) = (Vec::new(), 0);
    for start in (0..len).step_by(CHUNK as usize) {
        let chunk = volume.read(id, start, CHUNK)?;
        for (offset, sector) in (start..).step_by(SECTOR as usize).zip(chunk.chunks(SECTOR as usize)) {
            if sector == &[0; SECTOR as usize][..sector.len()] {
                continue;
            }
            // Reservoir sampling.
            seen += 1;
            if sectors.len() < FLIPS {
                sectors.push(offset);
            } else if let Some(slot) = sectors.get_mut(rng.random_range(0..seen)) {
                *slot = offset;
            }
        }
    }
    let mut offsets = BTreeSet::new();
    for start in sectors {
        let bytes = volume.read(id, start, SECTOR)?;
        let data: Vec<u64> = (start..).zip(bytes).filter(|(_, byte)| *byte != 0).map(|(at, _)| at).collect();
        offsets.extend(data.choose(rng));
    }
    Ok(offsets.into_iter().collect())
}

//! A cluster's shared secret.
//!
//! Whoever starts a cluster generates a secret, and gives it to each node in a file that only this user may read. It never
//! appears in a command line, an environment or a log.

use std::fmt;
use std::fs::OpenOptions;
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

/// The fewest bytes that a secret may have.
const SHORTEST: usize = 16;

/// A proof that its giver knows the secret.
pub(super) type Proof = [u8; 32];

/// A cluster's secret. It is never shown, not even by `Debug`.
#[derive(Clone)]
pub struct Secret([u8; 32]);

/// Why a node has no secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file cannot be read.
    #[error("cannot read the cluster's secret from {file}: {source}; name a file that this user may read")]
    Unreadable {
        /// The file.
        file: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file has next to nothing in it.
    #[error(
        "the cluster's secret in {file} has {bytes} bytes, and needs {SHORTEST} or more: `head -c 32 /dev/urandom` \
         makes a good one"
    )]
    Short {
        /// The file.
        file: PathBuf,
        /// Its length.
        bytes: usize,
    },
}

impl Secret {
    /// A new one. It comes from the system and not from the node's seed, which is no secret.
    #[must_use]
    pub fn random() -> Self {
        Self(rand::random())
    }

    /// Draws a new secret, and keeps it for this user alone in a new file, in place of any old one.
    ///
    /// # Errors
    /// The file cannot be made.
    pub fn create(file: &Path) -> io::Result<Self> {
        match std::fs::remove_file(file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let drawn: [u8; 32] = rand::random();
        OpenOptions::new().write(true).create_new(true).mode(0o600).open(file)?.write_all(&drawn)?;
        Ok(Self::of(&drawn))
    }

    /// Reads the secret from a file: all of its bytes.
    ///
    /// # Errors
    /// The file cannot be read, or is too short or too long.
    pub fn read(file: &Path) -> Result<Self, SecretError> {
        let bytes = read_within_limit(file)
            .map_err(|source| SecretError::Unreadable { file: file.to_owned(), source })?;
        if bytes.len() < SHORTEST {
            return Err(SecretError::Short { file: file.to_owned(), bytes: bytes.len() });
        }
        Ok(Self::of(&bytes))
    }

    fn of(bytes: &[u8]) -> Self {
        Self(Sha256::digest(bytes).into())
    }

    /// Proves knowledge of the secret, bound to `parts`.
    pub(super) fn prove(&self, parts: &[&[u8]]) -> Proof {
        self.over(parts).finalize().into_bytes().into()
    }

    /// Verifies a proof in constant time.
    pub(super) fn is_proven(&self, proof: &[u8], parts: &[&[u8]]) -> bool {
        self.over(parts).verify_slice(proof).is_ok()
    }

    /// Each part is prefixed with its length, so that the encoding is unambiguous.
    fn over(&self, parts: &[&[u8]]) -> Hmac<Sha256> {
        // HMAC fills a key up with zeros to the length of a block.
        let mut key = [0; 64];
        key[..self.0.len()].copy_from_slice(&self.0);
        let mut mac = Hmac::<Sha256>::new(&key.into());
        for part in parts {
            mac.update(&(part.len() as u64).to_be_bytes());
            mac.update(part);
        }
        mac
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// The bytes of a file of at most 1 MiB. The limit ends the reading of a device such as `/dev/urandom`.
fn read_within_limit(file: &Path) -> io::Result<Vec<u8>> {
    const LONGEST: u64 = 1 << 20;
    let mut bytes = Vec::new();
    std::fs::File::open(file)?.take(LONGEST + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > LONGEST {
        return Err(io::Error::other("it exceeds the limit of 1 MiB"));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_secret_is_kept_for_its_owner_alone_and_read_again() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("secret");
        std::fs::write(&file, "what a run before left").unwrap();
        let secret = Secret::create(&file).unwrap();
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let read = Secret::read(&file).unwrap();
        assert!(read.is_proven(&secret.prove(&[b"a", b"b"]), &[b"a", b"b"]));
        assert!(!read.is_proven(&secret.prove(&[b"a", b"b"]), &[b"ab", b""]));
        assert!(!Secret::random().is_proven(&secret.prove(&[b"a"]), &[b"a"]));
        assert_eq!(format!("{secret:?}"), "Secret");
    }

    #[test]
    fn a_file_without_a_secret_is_refused_with_what_to_do() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("secret");
        assert!(Secret::read(&file).unwrap_err().to_string().contains("may read"));
        std::fs::write(&file, "short").unwrap();
        assert!(Secret::read(&file).unwrap_err().to_string().contains("has 5 bytes"));
    }
}

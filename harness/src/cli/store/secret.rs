//! The cluster secret of nodes that are started without `--secret`: one private file per user.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use growler_store::peer::Secret;

/// Returns the path `growler/secret` under `$XDG_STATE_HOME` or `~/.local/state`, and creates the file on first use. Fails if it
/// is not owned by this user, or if others have access to it.
pub(super) fn default_file() -> anyhow::Result<PathBuf> {
    // The XDG specification says to ignore relative paths.
    let state = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let state = state.or_else(|| Some(std::env::home_dir()?.join(".local/state")));
    let directory =
        state.context("no home directory for the default secret; pass --secret FILE")?.join("growler");
    let file = directory.join("secret");
    let metadata = file.metadata().or_else(|_| create(&directory, &file).and_then(|()| file.metadata()));
    let metadata = metadata
        .with_context(|| format!("cannot create the default secret {} (see --secret)", file.display()))?;
    ensure!(
        metadata.uid() == nix::unistd::geteuid().as_raw() && metadata.mode() & 0o077 == 0,
        "the default secret {} must be owned by you and have mode 600; fix or remove it, or pass --secret FILE",
        file.display()
    );
    Ok(file)
}

/// Creates the secret's file, unless another node does so first. Nodes usually start together, so it is published with
/// a hard link, which shows a complete file and never replaces one.
fn create(directory: &Path, file: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let draft = file.with_extension(format!("{:x}", rand::random::<u64>()));
    let linked = Secret::create(&draft)
        .and_then(|_| File::open(&draft)?.sync_all())
        .and_then(|()| fs::hard_link(&draft, file));
    let removed = fs::remove_file(&draft);
    match linked {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => removed,
    }
}

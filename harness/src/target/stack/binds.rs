//! Redirects the bind mounts through which a copy of a stack could write to the user's files.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. A *source* is the host's path of a
//! bind mount.
//!
//! A writable source may hold configuration or programs as well as data, so it is copied. Mounts of it, or of a path inside it,
//! then lead to that one copy, and services still share what they shared before.

use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::escape;
use super::helper::Helper;
use super::isolation::mounts_mut;

/// The directories of devices and of the sockets of the host's services. A read-only mount does not protect those.
const GATEWAYS: [&str; 2] = ["/dev", "/run"];
/// The directories of the kernel, which cannot be copied.
const KERNEL: [&str; 2] = ["/proc", "/sys"];
const HARMLESS_DEVICES: [&str; 4] = ["/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"];

/// The source of a bind mount.
struct Source {
    path: PathBuf,
    /// Whether the stack could write to it. That includes one that is missing, since Docker would create it.
    is_written: bool,
}

impl Source {
    fn of(mount: &Value) -> Option<Self> {
        let written = mount["source"].as_str().filter(|_| mount["type"] == "bind")?;
        let path = PathBuf::from(written.replace("$$", "$"));
        if HARMLESS_DEVICES.contains(&written) {
            return None;
        }
        let is_written = mount["read_only"] != true || is_missing(&path);
        Some(Self { path: without_links(&path), is_written })
    }

    fn can_be_isolated(&self) -> bool {
        let overlaps = |directory: &str| {
            self.path.starts_with(directory) || Path::new(directory).starts_with(&self.path)
        };
        let is_socket = self.path.metadata().is_ok_and(|file| file.file_type().is_socket());
        let reaches_host = is_socket || (GATEWAYS.into_iter().any(overlaps) && !self.path.is_file());
        !(reaches_host || (self.is_written && KERNEL.into_iter().any(overlaps)))
    }
}

/// Resolves the symbolic links in a path, even if its end is missing. A copied link would lead back to the user's files.
fn without_links(path: &Path) -> PathBuf {
    let resolve = |ancestor: &Path| Some((ancestor.canonicalize().ok()?, path.strip_prefix(ancestor).ok()?));
    match path.ancestors().find_map(resolve) {
        Some((existing, missing)) => existing.components().chain(missing.components()).collect(),
        None => path.to_owned(),
    }
}

/// Whether the path is known not to exist. False for one that this user may not see, since the engine may.
fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

pub(super) async fn copy_sources(project: &mut Value, helper: &Helper) -> anyhow::Result<()> {
    let sources: Vec<Source> = mounts_mut(project).filter_map(|mount| Source::of(mount)).collect();
    for source in &sources {
        let path = source.path.display();
        ensure!(
            source.can_be_isolated(),
            "a service mounts {path}, which a copy of the stack cannot have to itself"
        );
    }

    let mut copies = Vec::new();
    for (index, root) in written_roots(&sources).into_iter().enumerate() {
        if !is_missing(root) {
            helper.copy(root, index).await.with_context(|| format!("cannot copy {}", root.display()))?;
        }
        copies.push((root, helper.path_of_copy(index)));
    }

    for mount in mounts_mut(project) {
        let Some(source) = Source::of(mount) else { continue };
        let inside = |(root, copy): &(&Path, PathBuf)| Some(copy.join(source.path.strip_prefix(root).ok()?));
        if let Some(path) = copies.iter().find_map(inside) {
            // Joining an empty path adds a slash, which a file must not have.
            mount["source"] = json!(escape(path.to_string_lossy().trim_end_matches('/')));
            mount["bind"] = json!({ "create_host_path": true });
        }
    }
    Ok(())
}

/// The sorted paths of the sources that the stack could write to, without those that are inside another such path.
fn written_roots(sources: &[Source]) -> Vec<&Path> {
    let mut roots: Vec<&Path> =
        sources.iter().filter(|source| source.is_written).map(|source| &*source.path).collect();
    roots.sort_unstable();
    roots.dedup_by(|later, earlier| later.starts_with(*earlier));
    roots
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(path: &str, is_written: bool) -> Source {
        Source { path: path.into(), is_written }
    }

    #[test]
    fn nested_sources_are_copied_once() {
        let written = ["/a/data/n1", "/a/data", "/a/data-2", "/a/data"].map(|path| source(path, true));
        let sources: Vec<_> = written.into_iter().chain([source("/a", false)]).collect();
        assert_eq!(written_roots(&sources), ["/a/data", "/a/data-2"].map(Path::new));
    }

    #[test]
    fn a_missing_source_below_a_link_is_outside_the_links_directory() {
        let [project, disk] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        std::os::unix::fs::symlink(disk.path(), project.path().join("data")).unwrap();
        assert_eq!(
            without_links(&project.path().join("data/n1")),
            disk.path().canonicalize().unwrap().join("n1")
        );
    }

    #[test]
    fn system_directories_and_sockets_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("docker.sock");
        let _listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();

        assert!(!source(socket.to_str().unwrap(), false).can_be_isolated());
        assert!(!source("/", false).can_be_isolated());
        assert!(!source("/run", false).can_be_isolated());
        assert!(!source("/sys/fs/cgroup", true).can_be_isolated());
        assert!(source("/sys/fs/cgroup", false).can_be_isolated());
        assert!(source("/srv/data", true).can_be_isolated());
    }
}

//! Redirects the bind mounts through which a copy of a stack could write to the user's files.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. A *source* is the host's path of a
//! bind mount.
//!
//! A writable source may hold configuration or programs as well as data, so it is copied. Mounts of it, or of a path inside it,
//! then lead to that one copy, and services still share what they shared before.

use std::collections::BTreeSet;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use serde_json::{Value, json};
use walkdir::WalkDir;

use super::helper::Helper;
use super::isolation::mounts_mut;
use super::{entries_mut, escape, unescape};

/// The directories of devices and of the sockets of the host's services. A read-only mount does not protect those.
const GATEWAYS: [&str; 2] = ["/dev", "/run"];
/// Where some distributions mount disks, on which a project may be.
const REMOVABLE_DISKS: &str = "/run/media";
/// The directories of the kernel, which cannot be copied.
const KERNEL: [&str; 2] = ["/proc", "/sys"];
const HARMLESS_DEVICES: [&str; 4] = ["/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"];

/// The source of a bind mount.
struct Source {
    path: PathBuf,
    /// Whether the stack could change it. Docker also creates one that is missing, and relabels one for SELinux.
    is_written: bool,
}

impl Source {
    fn of(mount: &Value) -> Option<Self> {
        let options = &mount["bind"];
        let is_changed = mount["read_only"] != true
            || options["selinux"].is_string()
            || options["recursive"] == "writable";
        Self::at(mount["source"].as_str().filter(|_| mount["type"] == "bind")?, is_changed)
    }

    /// The source of a config or a secret, which Compose mounts read-only.
    fn of_file(file: &Value) -> Option<Self> {
        Self::at(file["file"].as_str()?, false).map(|source| Self { is_written: false, ..source })
    }

    fn at(written: &str, is_changed: bool) -> Option<Self> {
        let path = PathBuf::from(unescape(written));
        let source = Self { path: without_links(&path), is_written: is_changed || is_missing(&path) };
        (!HARMLESS_DEVICES.contains(&written)).then_some(source)
    }

    fn can_be_isolated(&self) -> bool {
        let overlaps = |directory: &str| {
            self.path.starts_with(directory) || Path::new(directory).starts_with(&self.path)
        };
        let is_plain = self.path.is_file() || self.path.starts_with(REMOVABLE_DISKS);
        let reaches_host = is_socket(&self.path) || (GATEWAYS.into_iter().any(overlaps) && !is_plain);
        !(reaches_host || (self.is_written && KERNEL.into_iter().any(overlaps)))
    }
}

fn is_socket(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|file| file.file_type().is_socket())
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

/// A source that is copied, and the path of its copy.
type Copied = (PathBuf, PathBuf);

/// The sources of the project's bind mounts, configs and secrets. Fails if one cannot be isolated.
fn sources(project: &mut Value) -> anyhow::Result<Vec<Source>> {
    let mut sources: Vec<Source> = mounts_mut(project).filter_map(|mount| Source::of(mount)).collect();
    for section in ["configs", "secrets"] {
        sources.extend(entries_mut(project, section).filter_map(|(_, file)| Source::of_file(file)));
    }
    if let Some(path) = shared_path(&sources, &copied_roots(&sources)) {
        bail!(
            "{} is mounted, and would reach outside growler's copy of the stack: remove or narrow its entry in `volumes` for the test",
            path.display()
        );
    }
    Ok(sources)
}

/// Checks the mounts before anything runs. `copy_sources` does so again, since `set-up` may create their sources.
pub(super) fn check(project: &mut Value) -> anyhow::Result<()> {
    sources(project).map(drop)
}

pub(super) async fn copy_sources(project: &mut Value, helper: &Helper) -> anyhow::Result<()> {
    let sources = sources(project)?;
    let roots = copied_roots(&sources);

    let mut copies = Vec::new();
    for (index, root) in roots.into_iter().enumerate() {
        if !is_missing(root) {
            helper.copy(root, index).await.with_context(|| format!("cannot copy {}", root.display()))?;
        }
        copies.push((root.to_owned(), helper.path_of_copy(index)));
    }
    redirect(project, &copies);
    Ok(())
}

/// The sorted paths to copy, without those that are inside another one. Besides what the stack could write to, that is each
/// read-only directory in which it would create a source, since nothing can be mounted there.
fn copied_roots(sources: &[Source]) -> Vec<&Path> {
    let gains_entry = |parent: &Source| {
        sources
            .iter()
            .any(|one| one.is_written && one.path.starts_with(&parent.path) && is_missing(&one.path))
    };
    let copied = sources.iter().filter(|source| source.is_written || gains_entry(source));
    let mut roots: Vec<&Path> = copied.map(|source| &*source.path).collect();
    roots.sort_unstable();
    roots.dedup_by(|later, earlier| later.starts_with(*earlier));
    roots
}

/// The first path through which a mount reaches the host's devices or services. That includes a socket anywhere in a directory,
/// unless the directory is among the `roots` that are copied.
fn shared_path(sources: &[Source], roots: &[&Path]) -> Option<PathBuf> {
    let refused = sources.iter().find(|source| !source.can_be_isolated()).map(|source| source.path.clone());
    refused.or_else(|| {
        let is_in = |path: &Path, parents: &[&Path]| parents.iter().any(|parent| path.starts_with(parent));
        let paths: BTreeSet<&Path> = sources.iter().map(|source| &*source.path).collect();
        // The kernel's directories hold no sockets, and the copy gets no socket in a root.
        let is_shared = |path: &Path| !is_in(path, roots) && !is_in(path, &KERNEL.map(Path::new));
        let walk = |path| WalkDir::new(path).into_iter().filter_entry(|entry| is_shared(entry.path()));
        let socket = paths.into_iter().flat_map(walk).flatten().find(|entry| entry.file_type().is_socket());
        socket.map(walkdir::DirEntry::into_path)
    })
}

fn redirect(project: &mut Value, copies: &[Copied]) {
    let copy_of = |source: Source| {
        copies.iter().find_map(|(root, copy)| Some(text(&copy.join(source.path.strip_prefix(root).ok()?))))
    };
    for section in ["configs", "secrets"] {
        for (_, file) in entries_mut(project, section) {
            if let Some(path) = Source::of_file(file).and_then(copy_of) {
                file["file"] = path;
            }
        }
    }

    for (_, service) in entries_mut(project, "services") {
        let Some(mounts) = service.get_mut("volumes").and_then(Value::as_array_mut) else { continue };
        let inner: Vec<Value> = mounts.iter().flat_map(|mount| inner_mounts(mount, mounts, copies)).collect();
        for mount in mounts.iter_mut() {
            if let Some(path) = Source::of(mount).and_then(copy_of) {
                mount["source"] = path;
                mount["bind"]["create_host_path"] = json!(true);
            }
        }
        mounts.extend(inner);
    }
}

/// Mounts that show the copies inside the source of a read-only `mount`, so that its service sees what others write there. A
/// place that another of the service's `mounts` covers is left out.
fn inner_mounts(mount: &Value, mounts: &[Value], copies: &[Copied]) -> Vec<Value> {
    let target = |mount: &Value| PathBuf::from(unescape(mount["target"].as_str().unwrap_or_default()));
    let (source, outer) = (Source::of(mount), target(mount));
    let inner = |(root, copy): &Copied| {
        let place = outer.join(root.strip_prefix(&source.as_ref()?.path).ok()?);
        let covers =
            |other: PathBuf| other != outer && other.starts_with(&outer) && place.starts_with(&other);
        (place != outer && !mounts.iter().map(target).any(covers)).then(
            || json!({ "type": "bind", "source": text(copy), "target": text(&place), "read_only": true }),
        )
    };
    copies.iter().filter_map(inner).collect()
}

/// A path as a compose file has it. Joining an empty path adds a slash, which a file must not have.
fn text(path: &Path) -> Value {
    json!(escape(path.to_string_lossy().trim_end_matches('/')))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(path: &str, is_written: bool) -> Source {
        Source { path: path.into(), is_written }
    }

    #[test]
    fn services_share_in_the_copy_what_they_shared_before() {
        let directory = tempfile::tempdir().unwrap();
        let top = directory.path().canonicalize().unwrap();
        std::fs::create_dir_all(top.join("a/b")).unwrap();
        // A mount is SOURCE:TARGET:OPTION. The writer's are before the bar, and `#N` is a copy.
        let cases = [
            ("a:/w:rw | a/b:/r:rw", "#0/b:/r"),
            ("a:/w:rw | a/b:/r:ro", "#0/b:/r"),
            ("a/b:/w:rw | a:/r:ro", "a:/r #0:/r/b"),
            ("a/b:/w:rw | a:/r:ro a/b:/r/b:rw", "a:/r #0:/r/b"),
            ("a/new:/w:rw | a:/r:ro", "#0:/r"),
            ("a:/w:ro | a:/r:ro", "a:/r"),
            ("a:/w:ro | a:/r:Z", "#0:/r"),
        ];

        let mount = |words: &str| {
            let [source, target, option] = words.split(':').collect::<Vec<_>>()[..] else {
                panic!("{words}")
            };
            let bind = if option == "Z" { json!({"selinux": "Z"}) } else { json!({}) };
            json!({"type": "bind", "source": top.join(source), "target": target, "read_only": option != "rw", "bind": bind})
        };
        for (mounts, expected) in cases {
            let [writer, reader] = <[&str; 2]>::from(mounts.split_once(" | ").unwrap())
                .map(|list| json!({"volumes": list.split(' ').map(mount).collect::<Vec<_>>()}));
            let mut project = json!({"services": {"reader": reader, "writer": writer}});
            let sources: Vec<_> = mounts_mut(&mut project).filter_map(|mount| Source::of(mount)).collect();
            let roots = copied_roots(&sources).into_iter().enumerate();
            let copies: Vec<_> =
                roots.map(|(index, root)| (root.to_owned(), format!("#{index}").into())).collect();
            redirect(&mut project, &copies);

            let shown = project["services"]["reader"]["volumes"].as_array().unwrap().iter();
            let shown: Vec<_> =
                shown.map(|mount| format!("{}:{}", mount["source"], mount["target"])).collect();
            let shown = shown.join(" ").replace('"', "").replace(&format!("{}/", top.display()), "");
            assert_eq!(shown, expected, "{mounts}");
        }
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
        let socket = directory.path().join("run/db/docker.sock");
        std::fs::create_dir_all(socket.parent().unwrap()).unwrap();
        let _listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();

        assert!(!source(socket.to_str().unwrap(), false).can_be_isolated());
        assert!(!source("/", false).can_be_isolated());
        assert!(!source("/run", false).can_be_isolated());
        assert!(!source("/sys/fs/cgroup", true).can_be_isolated());
        assert!(source("/sys/fs/cgroup", false).can_be_isolated());
        assert!(source("/srv/data", true).can_be_isolated());

        let parent = [source(directory.path().to_str().unwrap(), false)];
        assert_eq!(shared_path(&parent, &[]), Some(socket));
        assert_eq!(shared_path(&parent, &[directory.path()]), None);
        assert_eq!(shared_path(&parent, &[&directory.path().join("run")]), None);
    }
}

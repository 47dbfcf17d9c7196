//! Paths for command templates.
//!
//! A template may use a path bare, in either kind of quotes, or in a script for a second shell, so no quoting is right for all
//! of them. A path with special characters is instead reached through a symbolic link whose own path has none.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::target::scratch::Scratch;

/// Provides shell-safe paths, and owns the symbolic links that it makes for them. Dropping it removes the links.
#[derive(Debug, Default)]
pub(super) struct PlainPaths {
    directory: Option<Scratch>,
    links: BTreeMap<PathBuf, PathBuf>,
}

impl PlainPaths {
    /// An absolute path to the same file, which a shell reads as one literal word. The file need not exist yet.
    pub(super) fn of(&mut self, path: &Path) -> anyhow::Result<String> {
        let path = std::path::absolute(path).with_context(|| format!("cannot resolve {}", path.display()))?;
        let is_special = |ancestor: &&Path| ancestor.file_name().is_some_and(|name| !is_plain(name));
        let Some(special) = path.ancestors().find(is_special) else { return Ok(path.display().to_string()) };
        let mut plain = self.link(special).with_context(|| {
            format!("{} is not safe in a shell command, and no link to it can be made", special.display())
        })?;
        plain.extend(path.strip_prefix(special)?);
        Ok(plain.display().to_string())
    }

    fn link(&mut self, target: &Path) -> std::io::Result<PathBuf> {
        if let Some(link) = self.links.get(target) {
            return Ok(link.clone());
        }
        let directory = match &self.directory {
            Some(directory) => directory,
            None => self.directory.insert(Scratch::for_links()?),
        };
        let link = directory.path().join(self.links.len().to_string());
        std::os::unix::fs::symlink(target, &link)?;
        self.links.insert(target.to_owned(), link.clone());
        Ok(link)
    }
}

fn is_plain(name: &OsStr) -> bool {
    name.to_str().is_some_and(|name| name.chars().all(|c| c.is_alphanumeric() || "._-+".contains(c)))
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_path_stays_one_word_however_it_is_quoted() {
        let root = tempfile::tempdir().unwrap();
        let names: [&[u8]; 6] = [b"a b", b"it's", b"\"$(touch x)`touch x`", b"*;\\", b"two\nlines", b"\xff"];
        for name in names {
            let mut paths = PlainPaths::default();
            let directory = root.path().join(OsStr::from_bytes(name)).join("data");
            let plain = paths.of(&directory).unwrap();
            std::fs::create_dir_all(&directory).unwrap();
            let script =
                "echo 1 >P/f; echo 2 >>'P/f'; echo 3 >>\"P/f\"; sh -c \"echo 4 >>P/f\"".replace('P', &plain);
            assert!(Command::new("sh").args(["-c", &script]).current_dir(&root).status().unwrap().success());
            drop(paths);
            assert_eq!(std::fs::read_to_string(directory.join("f")).unwrap(), "1\n2\n3\n4\n");
            assert!(!Path::new(&plain).exists());
        }
        assert_eq!(std::fs::read_dir(&root).unwrap().count(), names.len());
    }

    #[test]
    fn an_ordinary_path_is_unchanged() {
        let mut paths = PlainPaths::default();
        assert_eq!(paths.of(Path::new("/var/données/n-1.log")).unwrap(), "/var/données/n-1.log");
        assert!(paths.directory.is_none());
    }
}

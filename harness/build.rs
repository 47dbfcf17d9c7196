//! Sets `GROWLER_BUILD`, which identifies a build: a digest of the sources, the lock file and the profile.
//!
//! It needs no git, and machines that build the same sources agree. Only this crate has the script, and a change to any
//! of its inputs rebuilds this crate anyway.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const CRATES: [&str; 6] = ["checker", "workloads", "nemesis", "results", "store", "harness"];

/// FNV-1a. The standard library's hash may differ between releases of Rust.
struct Digest(u64);

impl Digest {
    fn add(&mut self, bytes: &[u8]) {
        for byte in bytes.iter().chain(&(bytes.len() as u64).to_le_bytes()) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    fn add_tree(&mut self, path: &Path) -> io::Result<()> {
        self.add(path.as_os_str().as_encoded_bytes());
        if !path.is_dir() {
            self.add(&fs::read(path)?);
            return Ok(());
        }
        let mut entries = path.read_dir()?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
        entries.retain(|entry| is_source(entry));
        entries.sort();
        entries.iter().try_for_each(|entry| self.add_tree(entry))
    }
}

/// False for what editors leave beside a source.
fn is_source(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    !name.starts_with(['.', '#']) && !name.ends_with('~') && path.exists()
}

fn main() -> io::Result<()> {
    let members = CRATES.map(|name| Path::new("..").join(name));
    // A packaged crate has no workspace. Its lock file names the other crates.
    let roots: Vec<PathBuf> = if members.iter().all(|member| member.join("Cargo.toml").is_file()) {
        members.into_iter().chain(["..".into()]).collect()
    } else {
        vec![".".into()]
    };
    let mut digest = Digest(0xcbf2_9ce4_8422_2325);
    digest.add(env::var("PROFILE").unwrap_or_default().as_bytes());
    let inputs =
        roots.iter().flat_map(|root| ["Cargo.toml", "Cargo.lock", "src"].map(|name| root.join(name)));
    // Cargo would treat a missing path as changed in every build.
    for input in inputs.filter(|input| input.exists()) {
        println!("cargo::rerun-if-changed={}", input.display());
        digest.add_tree(&input)?;
    }
    println!("cargo::rustc-env=GROWLER_BUILD={:016x}", digest.0);
    Ok(())
}

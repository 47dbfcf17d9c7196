//! Sets `GROWLER_BUILD`, which identifies a build: a digest of the sources, the lock file and the profile.
//!
//! It needs no git, and machines that build the same sources agree. Only this crate has the script, and a change to any
//! of its inputs rebuilds this crate anyway.
//!
//! It also gives a release build the linker options that make the program smaller, where they work.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const CRATES: [&str; 7] = ["checker", "clock", "plan", "workloads", "nemesis", "results", "store"];

/// One folds identical functions, and needs LLD. The other packs relocations, and needs a recent C library.
const SIZE_OPTIONS: [&str; 2] = ["-Wl,--icf=all", "-Wl,-z,pack-relative-relocs"];

/// FNV-1a. The standard library's hash may differ between releases of Rust.
struct Digest(u64);

impl Digest {
    fn add(&mut self, bytes: &[u8]) {
        for byte in bytes.iter().chain(&(bytes.len() as u64).to_le_bytes()) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    fn add_tree(&mut self, path: &Path) -> io::Result<()> {
        if !path.is_dir() {
            // Watching a directory would rebuild for every swap file. A new source comes with a change to an old one.
            println!("cargo::rerun-if-changed={}", path.display());
            self.add(path.as_os_str().as_encoded_bytes());
            self.add(&fs::read(path)?);
            return Ok(());
        }
        let mut entries = path.read_dir()?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
        entries.retain(|entry| is_source(entry));
        entries.sort();
        entries.iter().try_for_each(|entry| self.add_tree(entry))
    }
}

/// False for what editors and other tools leave beside a source.
fn is_source(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_leftover =
        ["~", ".orig", ".rej", ".bak", "__pycache__", "node_modules"].map(|end| name.ends_with(end));
    !name.starts_with(['.', '#']) && !is_leftover.contains(&true) && path.exists()
}

/// The directories of this crate, and of the others if they are in its workspace or were vendored beside it.
fn roots() -> Vec<PathBuf> {
    let has_manifest = |root: &PathBuf| root.join("Cargo.toml").is_file();
    let members = CRATES.map(|name| PathBuf::from(format!("../{name}")));
    if members.iter().all(has_manifest) {
        return [".", ".."].map(PathBuf::from).into_iter().chain(members).collect();
    }
    let version = format!("-{}", env!("CARGO_PKG_VERSION"));
    let vendored =
        CRATES.iter().flat_map(|name| ["", &version].map(|end| format!("../growler-{name}{end}").into()));
    [".".into()].into_iter().chain(vendored).filter(has_manifest).collect()
}

/// Whether an empty program links with this option, and then runs here.
fn works_with(option: &str) -> io::Result<bool> {
    let variable = |name| env::var(name).unwrap_or_default();
    let program = Path::new(&variable("OUT_DIR")).join("probe");
    let source = program.with_extension("rs");
    fs::write(&source, "fn main() {}")?;

    let mut rustc = Command::new(variable("RUSTC"));
    rustc.arg(&source).arg("-o").arg(&program).args(["--target", &variable("TARGET")]);
    rustc.args(variable("CARGO_ENCODED_RUSTFLAGS").split_terminator('\x1f'));
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    rustc.arg(format!("-Clink-arg={option}"));

    Ok(succeeds(&mut rustc) && succeeds(&mut Command::new(program)))
}

fn succeeds(command: &mut Command) -> bool {
    command.output().is_ok_and(|output| output.status.success())
}

fn main() -> io::Result<()> {
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        for option in SIZE_OPTIONS {
            if works_with(option)? {
                println!("cargo::rustc-link-arg-bins={option}");
            }
        }
    }

    let mut digest = Digest(0xcbf2_9ce4_8422_2325);
    digest.add(env::var("PROFILE").unwrap_or_default().as_bytes());
    for root in roots() {
        let inputs = ["Cargo.toml", "Cargo.lock", "src"].map(|name| root.join(name));
        inputs.iter().filter(|input| input.exists()).try_for_each(|input| digest.add_tree(input))?;
    }
    println!("cargo::rustc-env=GROWLER_BUILD={:016x}", digest.0);
    Ok(())
}

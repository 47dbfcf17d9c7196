//! Puts the [`stub`] at the end of a process's vDSO, and makes the clock functions jump to it.
//!
//! The first write gives the process a private copy of the page, so no other process is affected. Nothing is remembered about a
//! process: its memory says whether it is patched and which skew it has, which also holds after a fork or an exec.
//!
//! The first patch waits until no thread can continue within the five bytes of a jump, also after a signal handler returns.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use elf::ElfBytes;
use elf::abi::PT_LOAD;
use elf::endian::LittleEndian;
use nix::libc::{AT_SYSINFO_EHDR, EIO};

use super::signal_frames::resumption_points;
use super::stub::{self, CODE_AT, FUNCTIONS, LENGTH, SEQUENCE_AT, Skew, Stub};
use super::threads::{self, Registers};
use super::tree::Process;

/// The opcode and the length of `jmp rel32`.
const JUMP: u8 = 0xe9;
const JUMP_LENGTH: u64 = 5;

/// Why a process does not have its skew.
#[derive(Debug, thiserror::Error)]
pub(super) enum PatchError {
    #[error("{0}: a thread did not stop outside the code to be replaced")]
    Busy(String),
    #[error("{0}")]
    Failed(String),
}

/// The changes to this kernel's vDSO, which is the same in all 64-bit processes.
#[derive(Debug)]
pub(super) struct Patch {
    original: Vec<u8>,
    stub: &'static Stub,
    stub_at: u64,
    /// Where each of [`FUNCTIONS`] begins.
    functions: Vec<u64>,
}

/// The stub in a patched process.
struct Installed {
    memory: File,
    address: u64,
    bytes: [u8; LENGTH],
}

/// Where a process leaves a reading of its wall clock.
pub(super) struct Mailbox {
    memory: File,
    address: u64,
}

impl Patch {
    pub(super) fn for_this_kernel() -> Result<Self, String> {
        let architecture = std::env::consts::ARCH;
        let stub = stub::stub()
            .ok_or_else(|| format!("clock skew for unmodified programs needs x86-64, not {architecture}"))?;
        let read = || {
            let range = mapping(&fs::read_to_string("/proc/self/maps")?, "[vdso]")?;
            let mut image = vec![0; (range.end - range.start) as usize];
            File::open("/proc/self/mem")?.read_exact_at(&mut image, range.start).map(|()| image)
        };
        let original = read().map_err(|e| format!("cannot read the vDSO: {e}"))?;
        let stub_at = original.len().saturating_sub(LENGTH) as u64;
        let functions =
            functions(&original, stub_at).map_err(|e| format!("this kernel's vDSO is not supported: {e}"))?;
        Ok(Self { original, stub, stub_at, functions })
    }

    /// Gives a process the skew. One that was never skewed stays unpatched for the host's time.
    pub(super) fn apply(&self, process: &Process, skew: Skew) -> Result<(), PatchError> {
        let is_host_time = skew == Skew::default();
        let result = match self.find(process) {
            Ok(Some(installed)) => installed.update(skew),
            Ok(None) if is_host_time => Ok(()),
            Ok(None) => threads::while_stopped(process, |stopped_at| self.install(process, skew, stopped_at)),
            Err(e) if is_host_time && e.kind() == io::ErrorKind::Unsupported => Ok(()),
            Err(e) => Err(e),
        };
        let Err(error) = result else { return Ok(()) };
        let Some(name) = process.name_if_alive() else { return Ok(()) };
        let hint = match error.kind() {
            io::ErrorKind::WouldBlock => return Err(PatchError::Busy(name)),
            // A process that was never accessible has the host's time.
            io::ErrorKind::PermissionDenied if is_host_time && !process.was_patched() => return Ok(()),
            io::ErrorKind::PermissionDenied => {
                "; it may be setuid, non-dumpable or under a debugger, or ptrace may be restricted"
            }
            _ if error.raw_os_error() == Some(EIO) => "; the kernel may forbid writes to code",
            _ => "",
        };
        Err(PatchError::Failed(format!("cannot patch {name}: {error}{hint}")))
    }

    /// Empties the mailbox of a patched process, which fills it the next time that it reads a clock.
    pub(super) fn request_reading(&self, process: &Process) -> Option<Mailbox> {
        let Installed { memory, bytes, .. } = self.find(process).ok()??;
        let address = u64::from_le_bytes(*bytes.first_chunk()?);
        memory.write_all_at(&[0; 8], address).ok()?;
        Some(Mailbox { memory, address })
    }

    fn find(&self, process: &Process) -> io::Result<Option<Installed>> {
        // The file stays with the address space that it was opened on, so an exec after this line misdirects no write.
        let memory = process.memory()?;
        let address = vdso_address(&fs::read(process.path("auxv"))?)? + self.stub_at;
        let mut bytes = [0; LENGTH];
        memory.read_exact_at(&mut bytes, address)?;
        let patched = bytes[CODE_AT..] == self.stub.bytes[CODE_AT..];
        process.set_patched(patched);
        Ok(patched.then_some(Installed { memory, address, bytes }))
    }

    /// Patches a process whose threads are stopped with these registers.
    fn install(&self, process: &Process, skew: Skew, stopped_at: &[Registers]) -> io::Result<()> {
        let memory = process.memory()?;
        let maps = String::from_utf8_lossy(&fs::read(process.path("maps"))?).into_owned();
        let base = mapping(&maps, "[vdso]")?.start;
        let mut image = vec![0; self.original.len()];
        memory.read_exact_at(&mut image, base)?;
        // The kernel leaves the last word of the initial stack zero, and nothing uses it.
        let mailbox = mapping(&maps, "[stack]")?.end - 8;
        let mut word = [0; 8];
        memory.read_exact_at(&mut word, mailbox)?;
        if image != self.original || word != [0; 8] {
            return Err(io::Error::other("its vDSO or its stack is not as the kernel made it"));
        }
        let replaced =
            |at: &u64| self.functions.iter().any(|f| (base + f + 1..base + f + JUMP_LENGTH).contains(at));
        if resumption_points(&memory, stopped_at).iter().any(replaced) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let mut bytes = self.stub.bytes;
        bytes[..8].copy_from_slice(&mailbox.to_le_bytes());
        let skew = skew.bytes();
        bytes[stub::skew_at(0)..][..skew.len()].copy_from_slice(&skew);
        memory.write_all_at(&bytes, base + self.stub_at)?;
        for (function, entry) in self.functions.iter().zip(self.stub.entries) {
            let distance = (self.stub_at + u64::from(entry) - function - JUMP_LENGTH) as u32;
            memory.write_all_at(&[&[JUMP][..], &distance.to_le_bytes()].concat(), base + function)?;
        }
        process.set_patched(true);
        Ok(())
    }
}

impl Installed {
    fn update(&self, skew: Skew) -> io::Result<()> {
        let (sequence, skew) = (self.bytes[SEQUENCE_AT], skew.bytes());
        if self.bytes[stub::skew_at(sequence)..].starts_with(&skew) {
            return Ok(());
        }
        let next = sequence.wrapping_add(1);
        self.memory.write_all_at(&skew, self.address + stub::skew_at(next) as u64)?;
        self.memory.write_all_at(&[next], self.address + SEQUENCE_AT as u64)
    }
}

impl Mailbox {
    /// The wall-clock time that the process saw since the request, in nanoseconds since 1970.
    pub(super) fn reading(&self) -> Option<i64> {
        let read = || {
            let mut word = [0; 8];
            self.memory.read_exact_at(&mut word, self.address).ok().map(|()| i64::from_le_bytes(word))
        };
        // A single read may be torn.
        read().filter(|&reading| reading != 0 && read() == Some(reading))
    }
}

/// Finds [`FUNCTIONS`], and checks that the program loads nothing from `stub_at` on.
fn functions(image: &[u8], stub_at: u64) -> Result<Vec<u64>, Box<dyn std::error::Error>> {
    let text = |e: elf::ParseError| e.to_string();
    let file = ElfBytes::<LittleEndian>::minimal_parse(image).map_err(text)?;
    let mut loaded = file.segments().ok_or("it has no segments")?.iter().filter(|s| s.p_type == PT_LOAD);
    if !loaded
        .all(|segment| segment.p_vaddr == segment.p_offset && segment.p_vaddr + segment.p_memsz <= stub_at)
    {
        return Err(format!("it has no {LENGTH} free bytes at its end").into());
    }
    let (symbols, names) = file.dynamic_symbol_table().map_err(text)?.ok_or("it has no symbols")?;
    let find = |name: &&str| {
        let symbol =
            symbols.iter().find(|symbol| names.get(symbol.st_name as usize).is_ok_and(|n| n == *name));
        let symbol = symbol.filter(|symbol| symbol.st_size >= JUMP_LENGTH);
        symbol.map(|symbol| symbol.st_value).ok_or_else(|| format!("{name} is missing or too short").into())
    };
    FUNCTIONS.iter().map(find).collect()
}

/// The addresses of a named mapping in `/proc/PID/maps`.
fn mapping(maps: &str, name: &str) -> io::Result<Range<u64>> {
    let parse = || {
        let line = maps.lines().find(|line| line.split_whitespace().nth(5) == Some(name))?;
        let (start, end) = line.split(' ').next()?.split_once('-')?;
        Some(u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?)
    };
    parse().ok_or_else(|| io::Error::other(format!("there is no {name} mapping")))
}

/// The vDSO's address in `/proc/PID/auxv`, which is much cheaper to read than the maps.
fn vdso_address(auxv: &[u8]) -> io::Result<u64> {
    let words: Vec<u64> = auxv.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
    let entry = words.as_chunks().0.iter().find(|[key, _]| *key == AT_SYSINFO_EHDR);
    entry
        .map(|[_, address]| *address)
        .ok_or_else(|| io::Error::new(io::ErrorKind::Unsupported, "it has no 64-bit vDSO"))
}

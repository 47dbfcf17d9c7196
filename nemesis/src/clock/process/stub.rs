//! The code that replaces a process's clock functions, and the data that it reads.
//!
//! | at | bytes | what |
//! |---|---|---|
//! | 0 | 8 | the address of the mailbox: a writable word that gets the next wall-clock reading whenever it is zero |
//! | 8 | 1 | a sequence number, whose lowest bit selects the skew in force |
//! | 16, 48 | 24 | two skews |
//! | 80 | | code |
//!
//! Writes through `/proc/PID/mem` are atomic only for single bytes. So a writer fills the unused skew and then increments the
//! sequence number, and a reader starts over if the number changed. Readers never wait for a writer, and a fork copies a valid
//! state at any moment.

pub(super) const SEQUENCE_AT: usize = 8;
pub(super) const CODE_AT: usize = 80;
/// The size of the data and the code together.
pub(super) const LENGTH: usize = 448;

/// Where the skew that this sequence number selects is stored.
pub(super) fn skew_at(sequence: u8) -> usize {
    16 + 32 * usize::from(sequence & 1)
}

/// At the host's wall-clock time `t`, a process reads `t + offset_ns + (t - anchor_ns) * drift_ppm / 1_000_000`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Skew {
    pub(super) offset_ns: i64,
    pub(super) drift_ppm: i64,
    pub(super) anchor_ns: i64,
}

impl Skew {
    /// Whether the code can compute with it without overflow.
    pub(super) fn is_in_range(self) -> bool {
        self.drift_ppm.unsigned_abs() < 1_000_000
            && (1..9_000_000_000_000_000_000).contains(&self.anchor_ns.saturating_add(self.offset_ns))
    }

    pub(super) fn bytes(self) -> Vec<u8> {
        [self.offset_ns, self.drift_ppm, self.anchor_ns].map(i64::to_le_bytes).concat()
    }
}

/// Position-independent code, after zeroed data.
#[derive(Debug)]
#[repr(C)]
pub(super) struct Stub {
    pub(super) bytes: [u8; LENGTH],
    /// Where the replacements of [`FUNCTIONS`] begin.
    pub(super) entries: [u16; 3],
}

pub(super) const FUNCTIONS: [&str; 3] = ["__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time"];

/// The stub for this architecture, if there is one.
#[cfg(not(target_arch = "x86_64"))]
pub(super) fn stub() -> Option<&'static Stub> {
    None
}

/// The stub for this architecture, if there is one.
#[cfg(target_arch = "x86_64")]
pub(super) fn stub() -> Option<&'static Stub> {
    Some(&x86_64::GROWLER_CLOCK_STUB)
}

#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod x86_64 {
    // SAFETY: the assembly below defines this symbol as read-only data with the layout of `Stub`; `.org` fails the build if the
    // code outgrows it. This process never executes it.
    unsafe extern "C" {
        pub(super) safe static GROWLER_CLOCK_STUB: super::Stub;
    }

    // The functions follow the C calling convention, touch no callee-saved or vector register (Go keeps its state in them), need
    // no stack alignment, and use at most 40 bytes of stack (Go may call them with little left).
    std::arch::global_asm!(
        ".pushsection .rodata.growler_clock_stub, \"a\"",
        ".balign 16",
        ".globl GROWLER_CLOCK_STUB",
        ".hidden GROWLER_CLOCK_STUB",
        "GROWLER_CLOCK_STUB:",
        ".Lclock_data:",
        ".zero {code_at}",
        // Reads the wall clock with the id in edi. Returns seconds in rax and nanoseconds in rdx.
        ".Lclock_wall:",
        "    mov r8, [rip + .Lclock_data]",
        "    mov r9, [r8]", // before the reading, so that the mailbox gets none that is older than the request
        "    sub rsp, 16",
        "    mov rsi, rsp",
        "    mov eax, {clock_gettime}",
        "    syscall",
        "    pop rsi",
        "    pop rcx",
        "    imul rsi, rsi, 1000000000",
        "    add rsi, rcx",
        "2:  movzx ecx, byte ptr [rip + .Lclock_data + {sequence_at}]",
        "    mov eax, ecx",
        "    and eax, 1",
        "    shl eax, 5",
        "    lea r10, [rip + .Lclock_data + 16]",
        "    add r10, rax",
        "    mov r11, [r10]", // offset
        "    mov rax, rsi",
        "    sub rax, [r10 + 16]", // anchor
        "    mov r10, [r10 + 8]",  // drift
        "    cmp cl, byte ptr [rip + .Lclock_data + {sequence_at}]",
        "    jne 2b",
        "    imul r10",
        "    mov ecx, 1000000",
        "    idiv rcx",
        "    add rax, rsi",
        "    add rax, r11",
        "    or r9, rdi", // only a precise reading goes into the mailbox, and only if that is empty
        "    jnz 3f",
        "    mov [r8], rax",
        "3:  xor edx, edx",
        "    mov ecx, 1000000000",
        "    div rcx",
        "    ret",
        // int clock_gettime(clockid_t, struct timespec *)
        ".Lclock_gettime:",
        "    push rsi",
        "    mov edi, edi",
        "    test edi, edi",
        "    jz 5f",
        "    mov rax, [rip + .Lclock_data]",
        "    cmp qword ptr [rax], 0",
        "    jne 4f",
        "    push rdi", // a program that reads only other clocks still answers a request for a reading
        "    xor edi, edi",
        "    call .Lclock_wall",
        "    pop rdi",
        "4:  cmp edi, {coarse}",
        "    je 5f",
        "    pop rsi",
        "    mov eax, {clock_gettime}",
        "    syscall",
        "    ret",
        "5:  call .Lclock_wall",
        "    pop rsi",
        "    mov [rsi], rax",
        "    mov [rsi + 8], rdx",
        "    xor eax, eax",
        "    ret",
        // int gettimeofday(struct timeval *, struct timezone *); both may be null
        ".Lclock_gettimeofday:",
        "    push rdi",
        "    xor edi, edi",
        "    test rsi, rsi",
        "    jz 6f",
        "    mov eax, {gettimeofday}",
        "    syscall",
        "6:  call .Lclock_wall",
        "    pop rdi",
        "    test rdi, rdi",
        "    jz 7f",
        "    mov [rdi], rax",
        "    mov eax, edx",
        "    xor edx, edx",
        "    mov ecx, 1000",
        "    div ecx",
        "    mov [rdi + 8], rax",
        "7:  xor eax, eax",
        "    ret",
        // time_t time(time_t *); it may be null
        ".Lclock_time:",
        "    push rdi",
        "    xor edi, edi",
        "    call .Lclock_wall",
        "    pop rdi",
        "    test rdi, rdi",
        "    jz 8f",
        "    mov [rdi], rax",
        "8:  ret",
        ".org .Lclock_data + {length}",
        ".short .Lclock_gettime - .Lclock_data",
        ".short .Lclock_gettimeofday - .Lclock_data",
        ".short .Lclock_time - .Lclock_data",
        ".popsection",
        code_at = const super::CODE_AT,
        sequence_at = const super::SEQUENCE_AT,
        length = const super::LENGTH,
        clock_gettime = const nix::libc::SYS_clock_gettime,
        gettimeofday = const nix::libc::SYS_gettimeofday,
        coarse = const nix::libc::CLOCK_REALTIME_COARSE,
    );
}

//! Finds where a stopped thread will continue: at its instruction, and at each one that a running signal handler interrupted.
//!
//! The kernel saves the interrupted registers in a frame on the handler's stack. On x86-64, the selectors of the code and the
//! stack segment identify such a frame.

use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::FileExt;

use super::threads::Registers;

/// The word of `struct sigcontext` with `cs`, `gs`, `fs` and `ss`. It follows `rsp`, `rip` and `eflags`.
const SELECTORS: u64 = 0x002b_0000_0000_0033;

/// How much of a stack is searched. It bounds the time for which the process is stopped, and far exceeds a handler's needs.
const STACK_BYTES: u64 = 256 << 10;

/// The addresses at which these threads may continue. Some may be those of handlers that have returned.
pub(super) fn resumption_points(memory: &File, threads: &[Registers]) -> BTreeSet<u64> {
    let mut points = BTreeSet::new();
    let mut searched = BTreeSet::new();
    let mut contexts = threads.to_vec();
    let mut bytes = vec![0; STACK_BYTES as usize];
    while let Some(Registers { instruction, stack }) = contexts.pop() {
        points.insert(instruction);
        if !searched.insert(stack) {
            continue;
        }
        // A read ends early at the end of the stack's mapping. A handler may have a stack of its own, so each frame's is searched too.
        let length = memory.read_at(&mut bytes, stack & !7).unwrap_or(0);
        let words = bytes[..length].as_chunks::<8>().0;
        let frames = words.windows(4).filter(|frame| u64::from_le_bytes(frame[3]) == SELECTORS);
        contexts.extend(frames.map(|frame| Registers {
            stack: u64::from_le_bytes(frame[0]),
            instruction: u64::from_le_bytes(frame[1]),
        }));
    }
    points
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use nix::libc::{REG_RIP, c_int, c_void, siginfo_t, ucontext_t};
    use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, raise, sigaction};

    use super::*;

    static INTERRUPTED_AT: AtomicU64 = AtomicU64::new(0);
    static FOUND_AT: AtomicU64 = AtomicU64::new(0);

    /// The signal is raised by this thread, so the handler may allocate.
    extern "C" fn search_own_stack(_: c_int, _: *mut siginfo_t, context: *mut c_void) {
        // SAFETY: with `SA_SIGINFO`, the kernel passes the interrupted context.
        let interrupted =
            unsafe { (*context.cast::<ucontext_t>()).uc_mcontext.gregs[REG_RIP as usize] }.cast_unsigned();
        let here = Registers { instruction: 0, stack: (&raw const interrupted) as u64 };
        let points = resumption_points(&File::open("/proc/self/mem").unwrap(), &[here]);
        INTERRUPTED_AT.store(interrupted, Ordering::SeqCst);
        FOUND_AT.store(points.get(&interrupted).copied().unwrap_or(0), Ordering::SeqCst);
    }

    #[test]
    fn the_instruction_that_a_handler_interrupted_is_found() {
        let action =
            SigAction::new(SigHandler::SigAction(search_own_stack), SaFlags::empty(), SigSet::empty());
        // SAFETY: no other test uses this signal.
        unsafe { sigaction(Signal::SIGUSR2, &action) }.unwrap();
        raise(Signal::SIGUSR2).unwrap();

        assert_ne!(INTERRUPTED_AT.load(Ordering::SeqCst), 0);
        assert_eq!(FOUND_AT.load(Ordering::SeqCst), INTERRUPTED_AT.load(Ordering::SeqCst));
    }
}

//! The switch's packet socket, which receives from and sends to every interface of its namespace. See packet(7).
//!
//! Packets arrive in a ring that is shared with the kernel. That takes no system call per packet, and an ordinary user's socket buffer
//! would hold only a few hundred packets while the switch waits for a core.

#![allow(unsafe_code)]

use std::io;
use std::num::NonZeroUsize;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, Ordering};

use nix::errno::Errno;
use nix::libc::{self, c_int, c_void, sockaddr_ll, socklen_t, tpacket_req, tpacket2_hdr};
use nix::sys::mman::{MapFlags, ProtFlags, mmap, munmap};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};

/// Room for the kernel's header and a frame of 1,514 bytes.
const SLOT: usize = 2048;
const SLOTS: usize = 4096;
/// A multiple of every page size.
const BLOCK: usize = 64 * 1024;
const RING: NonZeroUsize = NonZeroUsize::new(SLOT * SLOTS).expect("the ring has slots");

/// The receiving half.
#[derive(Debug)]
pub(super) struct Receiver {
    socket: OwnedFd,
    ring: NonNull<c_void>,
    next: usize,
    overflowed: bool,
}

// SAFETY: the mapping belongs to this value alone, and not to a thread.
unsafe impl Send for Receiver {}

/// The sending half.
#[derive(Debug)]
pub(super) struct Sender(OwnedFd);

/// Opens a socket for the IPv4 packets that arrive in the calling thread's namespace.
pub(super) fn open() -> io::Result<(Receiver, Sender)> {
    let socket = socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, None)?;
    let sender = Sender(socket.try_clone()?);
    let layout = tpacket_req {
        tp_block_size: BLOCK as u32,
        tp_block_nr: (RING.get() / BLOCK) as u32,
        tp_frame_size: SLOT as u32,
        tp_frame_nr: SLOTS as u32,
    };
    set_option(&socket, libc::PACKET_VERSION, &(libc::tpacket_versions::TPACKET_V2 as c_int))?;
    set_option(&socket, libc::PACKET_RX_RING, &layout)?;
    let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
    // SAFETY: a new mapping, at an address of the kernel's choice.
    let ring = unsafe { mmap(None, RING, access, MapFlags::MAP_SHARED, &socket, 0) }?;
    let receiver = Receiver { socket, ring, next: 0, overflowed: false };
    let any = address(0);
    // SAFETY: the address outlives the call, and has the given size.
    Errno::result(unsafe { libc::bind(sender.0.as_raw_fd(), (&raw const any).cast(), size(&any)) })?;
    Ok((receiver, sender))
}

impl Receiver {
    /// Hands over up to `most` frames that have arrived, and counts them.
    pub(super) fn receive(&mut self, most: usize, mut take: impl FnMut(&[u8])) -> usize {
        for count in 0..most {
            // SAFETY: the slot is inside the ring and aligned. It starts with a status word, which the kernel also changes atomically.
            let (slot, status) = unsafe {
                let slot = self.ring.as_ptr().cast::<u8>().add(self.next * SLOT);
                (slot, AtomicU32::from_ptr(slot.cast()))
            };
            let flags = status.load(Ordering::Acquire);
            if flags & libc::TP_STATUS_USER == 0 {
                return count;
            }
            // SAFETY: the kernel leaves the slot alone until its status is reset, and its header describes a frame within it.
            take(unsafe {
                let header = &*slot.cast::<tpacket2_hdr>();
                std::slice::from_raw_parts(slot.add(header.tp_mac.into()), header.tp_snaplen as usize)
            });
            status.store(libc::TP_STATUS_KERNEL, Ordering::Release);
            self.next = (self.next + 1) % SLOTS;
            if flags & libc::TP_STATUS_LOSING != 0 && !std::mem::replace(&mut self.overflowed, true) {
                tracing::warn!("the switch fell behind and lost packets, as a congested network would");
            }
        }
        most
    }
}

impl AsFd for Receiver {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        // SAFETY: no reference into the ring outlives `receive`.
        let _ = unsafe { munmap(self.ring, RING.get()) };
    }
}

impl Sender {
    /// Sends a frame out of an interface, and says whether the kernel took it.
    pub(super) fn send(&self, interface: u32, frame: &[u8]) -> bool {
        let (socket, to) = (self.0.as_raw_fd(), address(interface));
        // SAFETY: the frame and the address outlive the call, and have the given sizes.
        let sent = unsafe {
            libc::sendto(
                socket,
                frame.as_ptr().cast(),
                frame.len(),
                libc::MSG_DONTWAIT,
                (&raw const to).cast(),
                size(&to),
            )
        };
        sent >= 0
    }
}

fn address(interface: u32) -> sockaddr_ll {
    sockaddr_ll {
        sll_family: libc::AF_PACKET as u16,
        sll_protocol: (libc::ETH_P_IP as u16).to_be(),
        sll_ifindex: interface.cast_signed(),
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    }
}

fn set_option<T>(socket: &OwnedFd, name: c_int, value: &T) -> nix::Result<()> {
    let pointer = std::ptr::from_ref(value).cast();
    // SAFETY: the value outlives the call, and has the given size.
    Errno::result(unsafe {
        libc::setsockopt(socket.as_raw_fd(), libc::SOL_PACKET, name, pointer, size(value))
    })
    .map(drop)
}

fn size<T>(value: &T) -> socklen_t {
    size_of_val(value) as socklen_t
}

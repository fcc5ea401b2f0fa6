//! What a Rust program of a DRVM can ask of the system besides `std`. [`sys`] has the calls themselves.

mod group;
mod locks;
mod message;
mod process;
mod shared_memory;
pub mod sys;

pub use group::{Event, Group};
pub use locks::{barrier, leader, signal, Guard};
pub use message::{endpoint, Endpoint, Message, ANY};
pub use process::{dup2, exec, fork, migrate, node_count, pipe, wait, Ending, Pid};
pub use shared_memory::SharedMemory;

use std::io::{Error, ErrorKind, Result};

/// A call's result, or its MINIX error as one of `std`.
pub fn check(status: i32) -> Result<i32> {
    let kind = match -status {
        i32::MIN..=0 => return Ok(status),
        1 | 13 => ErrorKind::PermissionDenied,
        2 | 3 => ErrorKind::NotFound,
        4 => ErrorKind::Interrupted,
        11 => ErrorKind::WouldBlock,
        12 => ErrorKind::OutOfMemory,
        17 => ErrorKind::AlreadyExists,
        22 => ErrorKind::InvalidInput,
        64 => ErrorKind::NotConnected,
        _ => ErrorKind::Other,
    };
    Err(Error::new(kind, format!("{kind} (DVOS error {status})")))
}

/// The length of a text or of bytes, as calls take it.
fn length(bytes: impl AsRef<[u8]>) -> i32 {
    bytes.as_ref().len() as i32
}

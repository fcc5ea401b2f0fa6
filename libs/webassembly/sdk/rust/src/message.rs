use crate::{check, sys};
use std::io::Result;

/// The address of a process, wherever it is.
pub type Endpoint = i32;
/// As the source of [`Message::receive`].
pub const ANY: Endpoint = 0x1face;

pub fn endpoint() -> Endpoint {
    unsafe { sys::endpoint() }
}

/// Passed by rendezvous, as in MINIX.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Message {
    /// Written by the kernel.
    pub source: Endpoint,
    pub kind: i32,
    pub payload: [i32; 14],
}

impl Message {
    /// Returns when it has been received.
    pub fn send(mut self, to: Endpoint) -> Result<()> {
        check(unsafe { sys::send(to, &mut self) }).map(drop)
    }

    pub fn receive(source: Endpoint) -> Result<Self> {
        let mut message = Self::default();
        check(unsafe { sys::receive(source, &mut message) })?;
        Ok(message)
    }

    /// Sends it, and returns the answer.
    pub fn sendrec(mut self, to: Endpoint) -> Result<Self> {
        check(unsafe { sys::sendrec(to, &mut self) })?;
        Ok(self)
    }
}

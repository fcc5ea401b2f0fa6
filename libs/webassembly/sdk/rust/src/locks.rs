use crate::{check, length, sys};
use std::io::Result;

const SHARED: i32 = 1;
const EXCLUSIVE: i32 = 2;
const VALUE_BYTES_MOST: usize = 256;

/// A lock, permits or leadership, held until it is dropped or the process ends.
#[must_use]
pub struct Guard<'a> {
    name: &'a str,
    /// The fencing token: larger than that of every grant before.
    pub token: u64,
}

impl<'a> Guard<'a> {
    pub fn exclusive(name: &'a str) -> Result<Self> {
        Self::acquire(name, |token| unsafe {
            sys::lock(name.as_ptr(), length(name), EXCLUSIVE, token)
        })
    }

    pub fn shared(name: &'a str) -> Result<Self> {
        Self::acquire(name, |token| unsafe {
            sys::lock(name.as_ptr(), length(name), SHARED, token)
        })
    }

    /// Takes permits of a semaphore that has `capacity` of them.
    pub fn permits(name: &'a str, permits: i32, capacity: i32) -> Result<Self> {
        Self::acquire(name, |token| unsafe {
            sys::sem_acquire(name.as_ptr(), length(name), permits, capacity, 0, token)
        })
    }

    /// Returns when the caller leads; `value` is what [`leader`] tells others then.
    pub fn campaign(name: &'a str, value: &[u8]) -> Result<Self> {
        Self::acquire(name, |token| unsafe {
            sys::elect(
                name.as_ptr(),
                length(name),
                value.as_ptr(),
                length(value),
                0,
                token,
            )
        })
    }

    /// Releases an exclusive lock, waits for a [`signal`] and acquires the lock again.
    pub fn wait(mut self, condition: &str) -> Result<Self> {
        let lock = self.name;
        check(unsafe {
            sys::cond_wait(
                condition.as_ptr(),
                length(condition),
                lock.as_ptr(),
                length(lock),
                &mut self.token,
            )
        })?;
        Ok(self)
    }

    fn acquire(name: &'a str, call: impl FnOnce(&mut u64) -> i32) -> Result<Self> {
        let mut token = 0;
        check(call(&mut token))?;
        Ok(Self { name, token })
    }
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        unsafe { sys::unlock(self.name.as_ptr(), length(self.name)) };
    }
}

/// Wakes the first that waits for the condition, or all. Returns how many.
pub fn signal(condition: &str, all: bool) -> Result<i32> {
    check(unsafe { sys::cond_signal(condition.as_ptr(), length(condition), all.into()) })
}

/// The value of who leads; `NotFound` when nobody does.
pub fn leader(name: &str) -> Result<Vec<u8>> {
    let mut value = [0; VALUE_BYTES_MOST];
    let room = length(value);
    let size = check(unsafe {
        sys::leader(
            name.as_ptr(),
            length(name),
            value.as_mut_ptr(),
            room,
            std::ptr::null_mut(),
        )
    })?;
    Ok(value[..size as usize].to_vec())
}

/// Waits until so many processes do. True for the last to arrive.
pub fn barrier(name: &str, parties: i32) -> Result<bool> {
    check(unsafe { sys::barrier(name.as_ptr(), length(name), parties) }).map(|last| last == 1)
}

use crate::{check, length, sys};
use std::fs::{remove_file, File};
use std::io::{Error, Result};
use std::os::wasi::io::AsRawFd;

const FOLDER: &str = "/dev/shm";
const PUBLISH: i32 = 1;
const REFRESH: i32 = 2;

extern "C" {
    /// Unlike `File::set_len`, it never shortens what another process has lengthened.
    fn posix_fallocate(fd: i32, offset: i64, length: i64) -> i32;
}

/// A shared memory object. A store is seen by another process after `publish` here and then `refresh` there.
pub struct SharedMemory {
    file: File,
    bytes: Vec<u8>,
    twin: Vec<u8>,
}

impl SharedMemory {
    /// Maps the first `size` bytes of the object, which is made or lengthened with zeros as needed.
    pub fn open(name: &str, size: usize) -> Result<Self> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .open(format!("{FOLDER}/{name}"))?;
        check(unsafe { sys::cloexec(file.as_raw_fd(), 1) })?;
        let errno = unsafe { posix_fallocate(file.as_raw_fd(), 0, size as i64) };
        if errno != 0 {
            return Err(Error::from_raw_os_error(errno));
        }
        let mut object = Self {
            file,
            bytes: vec![0; size],
            twin: vec![0; size],
        };
        object.refresh()?;
        Ok(object)
    }

    /// Who has it open keeps it.
    pub fn unlink(name: &str) -> Result<()> {
        remove_file(format!("{FOLDER}/{name}"))
    }

    pub fn bytes(&mut self) -> &mut [u8] {
        &mut self.bytes
    }

    /// Writes the bytes that this process has changed to the object.
    pub fn publish(&mut self) -> Result<()> {
        self.synchronize(PUBLISH)
    }

    /// Takes in what others have published.
    pub fn refresh(&mut self) -> Result<()> {
        self.synchronize(REFRESH)
    }

    fn synchronize(&mut self, flags: i32) -> Result<()> {
        let (fd, size) = (self.file.as_raw_fd(), length(&self.bytes));
        check(unsafe {
            sys::msync(
                fd,
                0,
                self.bytes.as_mut_ptr(),
                self.twin.as_mut_ptr(),
                size,
                flags,
            )
        })
        .map(drop)
    }
}

impl Drop for SharedMemory {
    /// Publishes, as `munmap` does. Call `publish` before to learn of an error.
    fn drop(&mut self) {
        let _ = self.publish();
    }
}

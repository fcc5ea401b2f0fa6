use crate::{check, length, sys};
use std::convert::Infallible;
use std::fs::File;
use std::io::{stdout, ErrorKind, Result, Write};
use std::os::wasi::io::{AsRawFd, FromRawFd, RawFd};

pub type Pid = i32;

/// The descriptor of the DRVM's root, as `drvs run` opens it to a program.
const ROOT: i32 = 3;
const OWN_ENVIRONMENT: i32 = -1;
const CLOSE_AT_EXEC: i32 = 1;

#[derive(Debug, PartialEq, Eq)]
pub enum Ending {
    Exited(i32),
    Signaled(i32),
}

/// The child's pid, or `None` in the child, which holds none of its parent's locks and is in none of its groups.
pub fn fork() -> Result<Option<Pid>> {
    stdout().flush()?;
    check(unsafe { sys::fork() }).map(|pid| (pid != 0).then_some(pid))
}

/// Goes on as the program at an absolute path. `arguments` begin with its name.
pub fn exec(path: &str, arguments: &[&str]) -> Result<Infallible> {
    if arguments.iter().any(|argument| argument.contains('\0')) {
        return Err(ErrorKind::InvalidInput.into());
    }
    stdout().flush()?;
    let path = path.trim_start_matches('/');
    let list = arguments.join("\0") + "\0";
    check(unsafe {
        sys::exec(
            ROOT,
            path.as_ptr(),
            length(path),
            list.as_ptr(),
            length(&list),
            std::ptr::null(),
            OWN_ENVIRONMENT,
        )
    })?;
    unreachable!("exec returns only errors")
}

/// Waits for the end of a child; -1 is any.
pub fn wait(child: Pid) -> Result<Ending> {
    let mut status = 0;
    check(unsafe { sys::wait(child, 0, &mut status) })?;
    Ok(match status & 0x7f {
        0 => Ending::Exited(status >> 8),
        signal => Ending::Signaled(signal),
    })
}

/// The end to read and the end to write. Both close at exec.
pub fn pipe() -> Result<(File, File)> {
    let mut ends = [0; 2];
    check(unsafe { sys::pipe(&mut ends, CLOSE_AT_EXEC) })?;
    Ok(unsafe { (File::from_raw_fd(ends[0]), File::from_raw_fd(ends[1])) })
}

/// Makes the file the descriptor `to` as well, which stays open at exec.
pub fn dup2(file: &File, to: RawFd) -> Result<()> {
    check(unsafe { sys::dup2(file.as_raw_fd(), to) }).map(drop)
}

pub fn node_count() -> i32 {
    unsafe { sys::node_count() }
}

/// Goes on at the node of this index.
pub fn migrate(node: i32) -> Result<()> {
    check(unsafe { sys::migrate(node) }).map(drop)
}

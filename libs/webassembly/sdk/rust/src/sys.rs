//! Every call of the `dvos` module, as docs/webassembly/calls.md describes it: the result is 0 or more, or a negative error of MINIX.
//! `setjmp` and `longjmp` are left out: no Rust function may return twice.

use crate::Message;

#[link(wasm_import_module = "dvos")]
extern "C" {
    // Processes
    pub fn getpid() -> i32;
    pub fn getppid() -> i32;
    pub fn fork() -> i32;
    pub fn fork_on(node: i32) -> i32;
    pub fn times(times: *mut [u64; 2]) -> i32;
    pub fn spawn(
        directory: i32,
        path: *const u8,
        path_length: i32,
        args: *const u8,
        args_length: i32,
        env: *const u8,
        env_length: i32,
        files: *const [i32; 2],
        files_count: i32,
        flags: i32,
    ) -> i32;
    pub fn exec(
        directory: i32,
        path: *const u8,
        path_length: i32,
        args: *const u8,
        args_length: i32,
        env: *const u8,
        env_length: i32,
    ) -> i32;
    pub fn wait(pid: i32, options: i32, status: *mut i32) -> i32;
    pub fn setpgid(pid: i32, pgid: i32) -> i32;
    pub fn getpgid(pid: i32) -> i32;
    pub fn setsid() -> i32;
    pub fn getsid(pid: i32) -> i32;
    pub fn r#yield() -> i32;
    pub fn getuid() -> i32;
    pub fn geteuid() -> i32;
    pub fn getgid() -> i32;
    pub fn getegid() -> i32;
    pub fn setuid(uid: i32) -> i32;
    pub fn seteuid(uid: i32) -> i32;
    pub fn setgid(gid: i32) -> i32;
    pub fn setegid(gid: i32) -> i32;
    pub fn login(name: *const u8, length: i32, password: *const u8, password_length: i32) -> i32;
    pub fn passwd(
        name: *const u8,
        length: i32,
        former: *const u8,
        former_length: i32,
        password: *const u8,
        password_length: i32,
    ) -> i32;
    pub fn getgroups(room: i32, groups: *mut i32) -> i32;
    pub fn setgroups(count: i32, groups: *const i32) -> i32;
    pub fn getpriority(pid: i32) -> i32;
    pub fn setpriority(pid: i32, nice: i32) -> i32;
    pub fn getrlimit(resource: i32, limit: *mut [u64; 2]) -> i32;
    pub fn setrlimit(resource: i32, limit: *const [u64; 2]) -> i32;
    pub fn getaffinity(pid: i32, nodes: *mut u8, length: i32) -> i32;
    pub fn setaffinity(pid: i32, nodes: *const u8, length: i32) -> i32;

    // Nodes
    pub fn node_index() -> i32;
    pub fn node_count() -> i32;
    pub fn node_name(name: *mut u8, length: i32) -> i32;
    pub fn migrate(node_index: i32) -> i32;
    pub fn migrate_process(pid: i32, node_index: i32) -> i32;

    // Signals
    pub fn kill(pid: i32, signal: i32) -> i32;
    pub fn sigaction(signal: i32, handler: usize) -> i32;
    pub fn sigprocmask(how: i32, set: u32) -> i32;
    pub fn pause() -> i32;
    pub fn alarm(milliseconds: u32) -> i32;

    // Descriptors
    pub fn pipe(ends: *mut [i32; 2], flags: i32) -> i32;
    pub fn dup(fd: i32, least: i32) -> i32;
    pub fn dup2(fd: i32, to: i32) -> i32;
    pub fn cloexec(fd: i32, value: i32) -> i32;
    pub fn chmod(directory: i32, path: *const u8, path_length: i32, mode: i32) -> i32;
    pub fn umask(mode: i32) -> i32;
    pub fn chown(
        directory: i32,
        path: *const u8,
        path_length: i32,
        uid: i32,
        gid: i32,
        lookup: i32,
    ) -> i32;
    pub fn owner(
        directory: i32,
        path: *const u8,
        path_length: i32,
        lookup: i32,
        owner: *mut [i32; 2],
    ) -> i32;
    pub fn access(directory: i32, path: *const u8, path_length: i32, wanted: i32) -> i32;
    pub fn sync() -> i32;
    pub fn flock(fd: i32, operation: i32) -> i32;
    pub fn lock_range(fd: i32, operation: i32, offset: i64, length: i64) -> i32;

    // Terminals
    pub fn isatty(fd: i32) -> i32;
    pub fn tcgetattr(fd: i32, settings: *mut [u32; 9]) -> i32;
    pub fn tcsetattr(fd: i32, when: i32, settings: *const [u32; 9]) -> i32;
    pub fn tcgetpgrp(fd: i32) -> i32;
    pub fn tcsetpgrp(fd: i32, group: i32) -> i32;
    pub fn tcgetwinsize(fd: i32, size: *mut [u16; 2]) -> i32;
    pub fn tcsetwinsize(fd: i32, rows: i32, columns: i32) -> i32;

    // Names and values that programs share
    pub fn ds_publish(
        name: *const u8,
        length: i32,
        value: *const u8,
        value_length: i32,
        flags: i32,
    ) -> i32;
    pub fn ds_retrieve(name: *const u8, length: i32, value: *mut u8, room: i32) -> i32;
    pub fn ds_delete(name: *const u8, length: i32) -> i32;
    pub fn ds_subscribe(prefix: *const u8, length: i32, flags: i32) -> i32;
    pub fn ds_check(name: *mut u8, room: i32, flags: i32) -> i32;
    pub fn ds_list(
        prefix: *const u8,
        length: i32,
        after: *const u8,
        after_length: i32,
        names: *mut u8,
        room: i32,
    ) -> i32;

    // Locks and their kin
    pub fn lock(name: *const u8, length: i32, flags: i32, token: *mut u64) -> i32;
    pub fn sem_acquire(
        name: *const u8,
        length: i32,
        permits: i32,
        capacity: i32,
        flags: i32,
        token: *mut u64,
    ) -> i32;
    pub fn elect(
        name: *const u8,
        length: i32,
        value: *const u8,
        value_length: i32,
        flags: i32,
        token: *mut u64,
    ) -> i32;
    pub fn leader(name: *const u8, length: i32, value: *mut u8, room: i32, token: *mut u64) -> i32;
    pub fn unlock(name: *const u8, length: i32) -> i32;
    pub fn barrier(name: *const u8, length: i32, parties: i32) -> i32;
    pub fn cond_wait(
        name: *const u8,
        length: i32,
        lock: *const u8,
        lock_length: i32,
        token: *mut u64,
    ) -> i32;
    pub fn cond_signal(name: *const u8, length: i32, all: i32) -> i32;

    // Process groups
    pub fn group_join(name: *const u8, length: i32, flags: i32) -> i32;
    pub fn group_leave(name: *const u8, length: i32) -> i32;
    pub fn group_send(
        name: *const u8,
        length: i32,
        data: *const u8,
        data_length: i32,
        flags: i32,
    ) -> i32;
    pub fn group_receive(
        name: *const u8,
        length: i32,
        event: *mut [i32; 3],
        data: *mut u8,
        room: i32,
        flags: i32,
    ) -> i32;
    pub fn group_state(
        name: *const u8,
        length: i32,
        view: i32,
        state: *const u8,
        state_length: i32,
    ) -> i32;

    // Shared memory objects
    pub fn msync(
        fd: i32,
        offset: i64,
        mapping: *mut u8,
        twin: *mut u8,
        length: i32,
        flags: i32,
    ) -> i32;

    // Sockets
    pub fn socket(kind: i32, flags: i32) -> i32;
    pub fn bind(fd: i32, address: u32, port: i32) -> i32;
    pub fn listen(fd: i32, backlog: i32) -> i32;
    pub fn accept(fd: i32, flags: i32, from: *mut [u32; 2]) -> i32;
    pub fn connect(fd: i32, address: u32, port: i32) -> i32;
    pub fn getsockname(fd: i32, name: *mut [u32; 2]) -> i32;
    pub fn getpeername(fd: i32, name: *mut [u32; 2]) -> i32;
    pub fn sendto(fd: i32, data: *const u8, length: i32, address: u32, port: i32) -> i32;
    pub fn recvfrom(fd: i32, data: *mut u8, length: i32, flags: i32, from: *mut [u32; 2]) -> i32;
    pub fn getsockopt(fd: i32, option: i32) -> i32;
    pub fn setsockopt(fd: i32, option: i32, value: i32) -> i32;
    pub fn resolve(name: *const u8, length: i32, address: *mut u32) -> i32;

    // Messages
    pub fn endpoint() -> i32;
    pub fn send(to: i32, message: *mut Message) -> i32;
    pub fn receive(from: i32, message: *mut Message) -> i32;
    pub fn sendrec(to: i32, message: *mut Message) -> i32;
    pub fn notify(to: i32) -> i32;
    pub fn grant(to: i32, memory: *mut u8, length: i32, access: i32) -> i32;
    pub fn revoke(grant: i32) -> i32;
    pub fn safecopyfrom(granter: i32, grant: i32, offset: i32, to: *mut u8, length: i32) -> i32;
    pub fn safecopyto(granter: i32, grant: i32, offset: i32, from: *const u8, length: i32) -> i32;
}

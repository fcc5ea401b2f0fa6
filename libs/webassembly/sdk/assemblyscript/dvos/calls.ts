// Every call of the `dvos` module, as docs/webassembly/calls.md describes it: the result is 0 or more, or a negative error of MINIX.
// @ts-nocheck: decorators of functions

// For its `abort`, which asconfig.json names.
import "./wasi";

// Processes
@external("dvos", "getpid") export declare function getpid(): i32;
@external("dvos", "getppid") export declare function getppid(): i32;
@external("dvos", "fork") export declare function fork(): i32;
@external("dvos", "fork_on") export declare function fork_on(node: i32): i32;
@external("dvos", "times") export declare function times(times: usize): i32;
@external("dvos", "spawn") export declare function spawn(directory: i32, path: usize, pathLength: i32, args: usize, argsLength: i32, env: usize, envLength: i32, files: usize, filesCount: i32, flags: i32): i32;
@external("dvos", "exec") export declare function exec(directory: i32, path: usize, pathLength: i32, args: usize, argsLength: i32, env: usize, envLength: i32): i32;
@external("dvos", "wait") export declare function wait(pid: i32, options: i32, status: usize): i32;
@external("dvos", "setpgid") export declare function setpgid(pid: i32, pgid: i32): i32;
@external("dvos", "getpgid") export declare function getpgid(pid: i32): i32;
@external("dvos", "setsid") export declare function setsid(): i32;
@external("dvos", "getsid") export declare function getsid(pid: i32): i32;
@external("dvos", "yield") export declare function yield_(): i32;
@external("dvos", "getuid") export declare function getuid(): i32;
@external("dvos", "geteuid") export declare function geteuid(): i32;
@external("dvos", "getgid") export declare function getgid(): i32;
@external("dvos", "getegid") export declare function getegid(): i32;
@external("dvos", "setuid") export declare function setuid(uid: i32): i32;
@external("dvos", "seteuid") export declare function seteuid(uid: i32): i32;
@external("dvos", "setgid") export declare function setgid(gid: i32): i32;
@external("dvos", "setegid") export declare function setegid(gid: i32): i32;
@external("dvos", "login") export declare function login(name: usize, length: i32, password: usize, passwordLength: i32): i32;
@external("dvos", "passwd") export declare function passwd(name: usize, length: i32, former: usize, formerLength: i32, password: usize, passwordLength: i32): i32;
@external("dvos", "getgroups") export declare function getgroups(room: i32, groups: usize): i32;
@external("dvos", "setgroups") export declare function setgroups(count: i32, groups: usize): i32;
@external("dvos", "getpriority") export declare function getpriority(pid: i32): i32;
@external("dvos", "setpriority") export declare function setpriority(pid: i32, nice: i32): i32;
@external("dvos", "getrlimit") export declare function getrlimit(resource: i32, limit: usize): i32;
@external("dvos", "setrlimit") export declare function setrlimit(resource: i32, limit: usize): i32;
@external("dvos", "getaffinity") export declare function getaffinity(pid: i32, nodes: usize, length: i32): i32;
@external("dvos", "setaffinity") export declare function setaffinity(pid: i32, nodes: usize, length: i32): i32;

// Nodes
@external("dvos", "node_index") export declare function node_index(): i32;
@external("dvos", "node_count") export declare function node_count(): i32;
@external("dvos", "node_name") export declare function node_name(name: usize, length: i32): i32;
@external("dvos", "migrate") export declare function migrate(nodeIndex: i32): i32;
@external("dvos", "migrate_process") export declare function migrate_process(pid: i32, nodeIndex: i32): i32;

// Signals
@external("dvos", "kill") export declare function kill(pid: i32, signal: i32): i32;
@external("dvos", "sigaction") export declare function sigaction(signal: i32, handler: i32): i32;
@external("dvos", "sigprocmask") export declare function sigprocmask(how: i32, set: i32): i32;
@external("dvos", "pause") export declare function pause(): i32;
@external("dvos", "alarm") export declare function alarm(milliseconds: i32): i32;
@external("dvos", "setjmp") export declare function setjmp(buffer: usize, length: i32): i32;
@external("dvos", "longjmp") export declare function longjmp(buffer: usize, value: i32): i32;

// Descriptors
@external("dvos", "pipe") export declare function pipe(ends: usize, flags: i32): i32;
@external("dvos", "dup") export declare function dup(fd: i32, least: i32): i32;
@external("dvos", "dup2") export declare function dup2(fd: i32, to: i32): i32;
@external("dvos", "cloexec") export declare function cloexec(fd: i32, value: i32): i32;
@external("dvos", "chmod") export declare function chmod(directory: i32, path: usize, pathLength: i32, mode: i32): i32;
@external("dvos", "umask") export declare function umask(mode: i32): i32;
@external("dvos", "chown") export declare function chown(directory: i32, path: usize, pathLength: i32, uid: i32, gid: i32, lookup: i32): i32;
@external("dvos", "owner") export declare function owner(directory: i32, path: usize, pathLength: i32, lookup: i32, owner: usize): i32;
@external("dvos", "access") export declare function access(directory: i32, path: usize, pathLength: i32, wanted: i32): i32;
@external("dvos", "sync") export declare function sync(): i32;
@external("dvos", "flock") export declare function flock(fd: i32, operation: i32): i32;
@external("dvos", "lock_range") export declare function lock_range(fd: i32, operation: i32, offset: i64, length: i64): i32;

// Terminals
@external("dvos", "isatty") export declare function isatty(fd: i32): i32;
@external("dvos", "tcgetattr") export declare function tcgetattr(fd: i32, settings: usize): i32;
@external("dvos", "tcsetattr") export declare function tcsetattr(fd: i32, when: i32, settings: usize): i32;
@external("dvos", "tcgetpgrp") export declare function tcgetpgrp(fd: i32): i32;
@external("dvos", "tcsetpgrp") export declare function tcsetpgrp(fd: i32, group: i32): i32;
@external("dvos", "tcgetwinsize") export declare function tcgetwinsize(fd: i32, size: usize): i32;
@external("dvos", "tcsetwinsize") export declare function tcsetwinsize(fd: i32, rows: i32, columns: i32): i32;

// Names and values that programs share
@external("dvos", "ds_publish") export declare function ds_publish(name: usize, length: i32, value: usize, valueLength: i32, flags: i32): i32;
@external("dvos", "ds_retrieve") export declare function ds_retrieve(name: usize, length: i32, value: usize, room: i32): i32;
@external("dvos", "ds_delete") export declare function ds_delete(name: usize, length: i32): i32;
@external("dvos", "ds_subscribe") export declare function ds_subscribe(prefix: usize, length: i32, flags: i32): i32;
@external("dvos", "ds_check") export declare function ds_check(name: usize, room: i32, flags: i32): i32;
@external("dvos", "ds_list") export declare function ds_list(prefix: usize, length: i32, after: usize, afterLength: i32, names: usize, room: i32): i32;

// Locks and their kin
@external("dvos", "lock") export declare function lock(name: usize, length: i32, flags: i32, token: usize): i32;
@external("dvos", "sem_acquire") export declare function sem_acquire(name: usize, length: i32, permits: i32, capacity: i32, flags: i32, token: usize): i32;
@external("dvos", "elect") export declare function elect(name: usize, length: i32, value: usize, valueLength: i32, flags: i32, token: usize): i32;
@external("dvos", "leader") export declare function leader(name: usize, length: i32, value: usize, room: i32, token: usize): i32;
@external("dvos", "unlock") export declare function unlock(name: usize, length: i32): i32;
@external("dvos", "barrier") export declare function barrier(name: usize, length: i32, parties: i32): i32;
@external("dvos", "cond_wait") export declare function cond_wait(name: usize, length: i32, lock: usize, lockLength: i32, token: usize): i32;
@external("dvos", "cond_signal") export declare function cond_signal(name: usize, length: i32, all: i32): i32;

// Process groups
@external("dvos", "group_join") export declare function group_join(name: usize, length: i32, flags: i32): i32;
@external("dvos", "group_leave") export declare function group_leave(name: usize, length: i32): i32;
@external("dvos", "group_send") export declare function group_send(name: usize, length: i32, data: usize, dataLength: i32, flags: i32): i32;
@external("dvos", "group_receive") export declare function group_receive(name: usize, length: i32, event: usize, data: usize, room: i32, flags: i32): i32;
@external("dvos", "group_state") export declare function group_state(name: usize, length: i32, view: i32, state: usize, stateLength: i32): i32;

// Shared memory objects
@external("dvos", "msync") export declare function msync(fd: i32, offset: i64, mapping: usize, twin: usize, length: i32, flags: i32): i32;

// Sockets
@external("dvos", "socket") export declare function socket(kind: i32, flags: i32): i32;
@external("dvos", "bind") export declare function bind(fd: i32, address: i32, port: i32): i32;
@external("dvos", "listen") export declare function listen(fd: i32, backlog: i32): i32;
@external("dvos", "accept") export declare function accept(fd: i32, flags: i32, from: usize): i32;
@external("dvos", "connect") export declare function connect(fd: i32, address: i32, port: i32): i32;
@external("dvos", "getsockname") export declare function getsockname(fd: i32, name: usize): i32;
@external("dvos", "getpeername") export declare function getpeername(fd: i32, name: usize): i32;
@external("dvos", "sendto") export declare function sendto(fd: i32, data: usize, length: i32, address: i32, port: i32): i32;
@external("dvos", "recvfrom") export declare function recvfrom(fd: i32, data: usize, length: i32, flags: i32, from: usize): i32;
@external("dvos", "getsockopt") export declare function getsockopt(fd: i32, option: i32): i32;
@external("dvos", "setsockopt") export declare function setsockopt(fd: i32, option: i32, value: i32): i32;
@external("dvos", "resolve") export declare function resolve(name: usize, length: i32, address: usize): i32;

// Messages
@external("dvos", "endpoint") export declare function endpoint(): i32;
@external("dvos", "send") export declare function send(to: i32, message: usize): i32;
@external("dvos", "receive") export declare function receive(from: i32, message: usize): i32;
@external("dvos", "sendrec") export declare function sendrec(to: i32, message: usize): i32;
@external("dvos", "notify") export declare function notify(to: i32): i32;
@external("dvos", "grant") export declare function grant(to: i32, memory: usize, length: i32, access: i32): i32;
@external("dvos", "revoke") export declare function revoke(grant: i32): i32;
@external("dvos", "safecopyfrom") export declare function safecopyfrom(granter: i32, grant: i32, offset: i32, to: usize, length: i32): i32;
@external("dvos", "safecopyto") export declare function safecopyto(granter: i32, grant: i32, offset: i32, from: usize, length: i32): i32;

const NAME_BYTES: i32 = 256;
const name: usize = memory.data(NAME_BYTES);

export function nodeName(): string {
  const length = node_name(name, NAME_BYTES);
  if (length < 0) return "?";
  return String.UTF8.decodeUnsafe(name, length < NAME_BYTES ? length : NAME_BYTES);
}

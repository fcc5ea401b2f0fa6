// The dvos module: what WASI has no call for (AssemblyScript). docs/dvos/calls.md says what each parameter means.

// @ts-ignore: decorator
@external("dvos", "getpid")
export declare function getpid(): i32;
// @ts-ignore: decorator
@external("dvos", "node_index")
export declare function node_index(): i32;
// @ts-ignore: decorator
@external("dvos", "node_count")
export declare function node_count(): i32;
// @ts-ignore: decorator
@external("dvos", "node_name")
export declare function node_name(pointer: usize, length: i32): i32;
// @ts-ignore: decorator
@external("dvos", "getppid")
export declare function getppid(): i32;
// @ts-ignore: decorator
@external("dvos", "fork")
export declare function fork(): i32;
@external("dvos", "times")
export declare function times(pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "spawn")
export declare function spawn(
  directory: i32, path: usize, pathLength: i32, args: usize, argsLength: i32,
  env: usize, envLength: i32, files: usize, filesCount: i32, flags: i32,
): i32;
// @ts-ignore: decorator
@external("dvos", "exec")
export declare function exec(
  directory: i32, path: usize, pathLength: i32, args: usize, argsLength: i32, env: usize, envLength: i32,
): i32;
// @ts-ignore: decorator
@external("dvos", "wait")
export declare function wait(pid: i32, options: i32, status: usize): i32;
// @ts-ignore: decorator
@external("dvos", "kill")
export declare function kill(pid: i32, signal: i32): i32;
// @ts-ignore: decorator
@external("dvos", "migrate")
export declare function migrate(node: i32): i32;
// @ts-ignore: decorator
@external("dvos", "migrate_process")
export declare function migrate_process(pid: i32, node: i32): i32;
// @ts-ignore: decorator
@external("dvos", "getuid")
export declare function getuid(): i32;
// @ts-ignore: decorator
@external("dvos", "geteuid")
export declare function geteuid(): i32;
// @ts-ignore: decorator
@external("dvos", "getgid")
export declare function getgid(): i32;
// @ts-ignore: decorator
@external("dvos", "getegid")
export declare function getegid(): i32;
// @ts-ignore: decorator
@external("dvos", "setuid")
export declare function setuid(uid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "setgid")
export declare function setgid(gid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "seteuid")
export declare function seteuid(uid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "setegid")
export declare function setegid(gid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "getgroups")
export declare function getgroups(room: i32, groups: usize): i32;
// @ts-ignore: decorator
@external("dvos", "setgroups")
export declare function setgroups(count: i32, groups: usize): i32;
// @ts-ignore: decorator
@external("dvos", "login")
export declare function login(name: usize, length: i32, password: usize, bytes: i32): i32;
// @ts-ignore: decorator
@external("dvos", "passwd")
export declare function passwd(name: usize, length: i32, former: usize, formerBytes: i32, password: usize, bytes: i32): i32;
// @ts-ignore: decorator
@external("dvos", "getpriority")
export declare function getpriority(pid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "setpriority")
export declare function setpriority(pid: i32, nice: i32): i32;
// @ts-ignore: decorator
@external("dvos", "getrlimit")
export declare function getrlimit(resource: i32, pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "setrlimit")
export declare function setrlimit(resource: i32, pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "getaffinity")
export declare function getaffinity(pid: i32, pointer: usize, length: i32): i32;
// @ts-ignore: decorator
@external("dvos", "setaffinity")
export declare function setaffinity(pid: i32, pointer: usize, length: i32): i32;
// @ts-ignore: decorator
@external("dvos", "sendrec")
export declare function sendrec(to: i32, message: usize): i32;
// @ts-ignore: decorator
@external("dvos", "ds_publish")
export declare function ds_publish(name: usize, length: i32, value: usize, bytes: i32, flags: i32): i32;
// @ts-ignore: decorator
@external("dvos", "ds_retrieve")
export declare function ds_retrieve(name: usize, length: i32, value: usize, room: i32): i32;
// @ts-ignore: decorator
@external("dvos", "ds_delete")
export declare function ds_delete(name: usize, length: i32): i32;
// @ts-ignore: decorator
@external("dvos", "ds_subscribe")
export declare function ds_subscribe(prefix: usize, length: i32, flags: i32): i32;
// @ts-ignore: decorator
@external("dvos", "ds_check")
export declare function ds_check(name: usize, room: i32, flags: i32): i32;
// @ts-ignore: decorator
@external("dvos", "ds_list")
export declare function ds_list(prefix: usize, length: i32, after: usize, bytes: i32, names: usize, room: i32): i32;
// @ts-ignore: decorator
@external("dvos", "pipe")
export declare function pipe(pointer: usize, flags: i32): i32;
// @ts-ignore: decorator
@external("dvos", "dup")
export declare function dup(fd: i32, least: i32): i32;
// @ts-ignore: decorator
@external("dvos", "dup2")
export declare function dup2(fd: i32, to: i32): i32;
// @ts-ignore: decorator
@external("dvos", "cloexec")
export declare function cloexec(fd: i32, value: i32): i32;
// @ts-ignore: decorator
@external("dvos", "flock")
export declare function flock(fd: i32, operation: i32): i32;
// @ts-ignore: decorator
@external("dvos", "setpgid")
export declare function setpgid(pid: i32, group: i32): i32;
// @ts-ignore: decorator
@external("dvos", "getpgid")
export declare function getpgid(pid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "sigaction")
export declare function sigaction(signal: i32, disposition: i32): i32;
// @ts-ignore: decorator
@external("dvos", "setsid")
export declare function setsid(): i32;
// @ts-ignore: decorator
@external("dvos", "getsid")
export declare function getsid(pid: i32): i32;
// @ts-ignore: decorator
@external("dvos", "chmod")
export declare function chmod(directory: i32, path: usize, length: i32, mode: i32): i32;
// @ts-ignore: decorator
@external("dvos", "chown")
export declare function chown(directory: i32, path: usize, length: i32, uid: i32, gid: i32, lookup: i32): i32;
// @ts-ignore: decorator
@external("dvos", "access")
export declare function access(directory: i32, path: usize, length: i32, wanted: i32): i32;
// @ts-ignore: decorator
@external("dvos", "owner")
export declare function owner(directory: i32, path: usize, length: i32, lookup: i32, pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "sync")
export declare function sync(): i32;
// @ts-ignore: decorator
@external("dvos", "umask")
export declare function umask(mode: i32): i32;
// @ts-ignore: decorator
@external("dvos", "isatty")
export declare function isatty(fd: i32): i32;
// @ts-ignore: decorator
@external("dvos", "tcgetattr")
export declare function tcgetattr(fd: i32, pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "tcsetattr")
export declare function tcsetattr(fd: i32, when: i32, pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "tcsetpgrp")
export declare function tcsetpgrp(fd: i32, group: i32): i32;
// @ts-ignore: decorator
@external("dvos", "tcgetwinsize")
export declare function tcgetwinsize(fd: i32, pointer: usize): i32;
// @ts-ignore: decorator
@external("dvos", "socket")
export declare function socket(kind: i32, flags: i32): i32;
// @ts-ignore: decorator
@external("dvos", "bind")
export declare function bind(fd: i32, address: i32, port: i32): i32;
// @ts-ignore: decorator
@external("dvos", "listen")
export declare function listen(fd: i32, backlog: i32): i32;
// @ts-ignore: decorator
@external("dvos", "accept")
export declare function accept(fd: i32, flags: i32, from: usize): i32;
// @ts-ignore: decorator
@external("dvos", "connect")
export declare function connect(fd: i32, address: i32, port: i32): i32;
// @ts-ignore: decorator
@external("dvos", "resolve")
export declare function resolve(name: usize, length: i32, address: usize): i32;

const NAME_BYTES: i32 = 256;
const name: usize = memory.data(NAME_BYTES);

export function nodeName(): string {
  const length = node_name(name, NAME_BYTES);
  if (length < 0) return "?";
  return String.UTF8.decodeUnsafe(name, length < NAME_BYTES ? length : NAME_BYTES);
}

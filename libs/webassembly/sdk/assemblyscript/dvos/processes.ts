// Processes: starting programs on this node or another, and waiting for them.
import * as dvos from "./calls";
import { ENOENT, ENOEXEC, errno, fromStatus, succeeded } from "./errors";
import { environment, variable } from "./environment";
import { close, isDirectory, open, READ, status } from "./files";
import { Input } from "./input";
import { out } from "./output";
import { join, locate } from "./paths";
import { toByteList } from "./text";

const scratch: usize = memory.data(8, 8);

/** Descriptors of a program to be started: pairs of its own and of the one here that it is to be. Without any: all there are. */
export class Streams {
  pairs: i32[] = [];

  set(own: i32, here: i32): void {
    this.pairs.push(own);
    this.pairs.push(here);
  }
}

const ALL: i32 = -1;

export const OWN_GROUP: i32 = 1;
export const FOREGROUND: i32 = 2;

/** As a flag of `spawn`: on that node, counted from 0. */
export function onNode(index: i32): i32 {
  return (index + 1) << 8;
}

/** The index of the node with that name, or that number from 1 on; -1 when there is none. */
export function nodeIndex(name: string): i32 {
  if (name == dvos.nodeName()) return dvos.node_index();
  const number = <i32>I32.parseInt(name);
  if (number > 0 && number.toString() == name) return number <= dvos.node_count() ? number - 1 : -1;
  const fd = open("/proc/nodes", READ);
  if (fd < 0) return -1;
  const input = new Input(fd);
  let found = -1;
  for (let line = input.line(); line !== null; line = input.line()) {
    const words = line.split(" ");
    if (words.length > 1 && words[1] == name) found = <i32>I32.parseInt(words[0]);
  }
  close(fd);
  return found;
}

/** Where a command is: its path when it has a slash, else below a directory of PATH. Null, with `errno`, when nowhere. */
export function findProgram(name: string, path: string | null): string | null {
  if (name.includes("/")) return status(name) === null ? null : name;
  const folders = (path === null ? "/bin" : path).split(":");
  for (let i = 0; i < folders.length; i++) {
    const candidate = join(folders[i] == "" ? "." : folders[i], name);
    if (status(candidate) !== null && !isDirectory(candidate)) return candidate;
  }
  succeeded(ENOENT);
  return null;
}

const SHELL: string = "/bin/sh";

/** After a start that has failed: whether the file is a script without `#!`, which the shell reads, as with POSIX's execvp. */
function isForShell(path: string): bool {
  if (errno != ENOEXEC || path == SHELL) return false;
  const isScript = !isBinary(path);
  succeeded(ENOEXEC);
  return isScript;
}

/** A NUL in the first line marks a program, such as a native one or a module that the loader refused. */
function isBinary(path: string): bool {
  const fd = open(path, READ);
  if (fd < 0) return false;
  const input = new Input(fd, 128);
  let byte = input.byte();
  while (byte > 0 && byte != 10) byte = input.byte();
  close(fd);
  return byte == 0;
}

function shellWords(path: string, words: string[]): string[] {
  const all: string[] = ["sh", path];
  return all.concat(words.slice(1));
}

/** Starts the program or script at `path` as a child. @returns its pid, or -1 */
export function spawn(path: string, words: string[], variables: string[], streams: Streams, flags: i32): i32 {
  const place = locate(path);
  if (place === null) return -1;
  out.flush();
  const args = toByteList(words);
  const env = toByteList(variables);
  const files = new StaticArray<i32>(streams.pairs.length);
  for (let i = 0; i < files.length; i++) files[i] = streams.pairs[i];
  const pid = fromStatus(dvos.spawn(
    place.fd, place.pointer, place.length, changetype<usize>(args), args.length, changetype<usize>(env), env.length,
    changetype<usize>(files), files.length == 0 ? ALL : files.length >> 1, flags,
  ));
  return pid < 0 && isForShell(path) ? spawn(SHELL, shellWords(path, words), variables, streams, flags) : pid;
}

/** Goes on as the program at `path`; returns only when that fails. */
export function exec(path: string, words: string[], variables: string[]): void {
  const place = locate(path);
  if (place === null) return;
  out.flush();
  const args = toByteList(words);
  const env = toByteList(variables);
  fromStatus(dvos.exec(place.fd, place.pointer, place.length, changetype<usize>(args), args.length, changetype<usize>(env), env.length));
  if (isForShell(path)) exec(SHELL, shellWords(path, words), variables);
}

/** @returns the child's pid, 0 in the child, or -1 */
export function fork(): i32 {
  out.flush();
  return fromStatus(dvos.fork());
}

export const NO_HANG: i32 = 1;
export const ALSO_STOPPED: i32 = 2;

/** How a process ended, or that it was stopped. */
export class Ending {
  constructor(public pid: i32, private status: i32) {}

  get isStopped(): bool {
    return (this.status & 0xff) == 0x7f;
  }

  /** The signal that ended or stopped it; 0 when it ended by itself. */
  get signal(): i32 {
    return this.isStopped ? this.status >> 8 : this.status & 0x7f;
  }

  /** As shells tell it: 128 and the signal, or its exit code. */
  get code(): i32 {
    return this.signal != 0 ? 128 + this.signal : (this.status >> 8) & 0xff;
  }
}

/** Waits for a child: `pid`, or any for -1. Null when there is none, with NO_HANG also when none has ended yet. */
export function wait(pid: i32, options: i32 = 0): Ending | null {
  out.flush();
  const found = fromStatus(dvos.wait(pid, options, scratch));
  return found > 0 ? new Ending(found, load<i32>(scratch)) : null;
}

export class Pipe {
  reader: i32 = -1;
  writer: i32 = -1;

  /** Neither end is given to programs unless they are told to. */
  open(): bool {
    if (fromStatus(dvos.pipe(scratch, 1)) < 0) return false;
    this.reader = load<i32>(scratch);
    this.writer = load<i32>(scratch, 4);
    return true;
  }
}

/** Runs a program to its end, for commands that run others. @returns its exit code; 127 when there is none, 126 when it cannot run */
export function run(words: string[], variables: string[] = environment(), flags: i32 = 0): i32 {
  const path = findProgram(words[0], variable("PATH"));
  if (path === null) return 127;
  const pid = spawn(path, words, variables, new Streams(), flags);
  if (pid < 0) return errno == ENOENT ? 127 : 126;
  const ending = wait(pid);
  return ending === null ? 126 : ending.code;
}

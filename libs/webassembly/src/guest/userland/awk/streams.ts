// Files and commands that an awk program reads from and writes to, by the texts that name them.
import { environment } from "dvos/environment";
import { APPEND, close as closeFile, CREATE, open, READ, REPLACE, WRITE } from "dvos/files";
import { Input } from "dvos/input";
import { out, Output, warnings } from "dvos/output";
import { Pipe, spawn, Streams, wait } from "dvos/processes";
import { reason } from "dvos/errors";
import { STDERR, STDIN, STDOUT } from "dvos/wasi";
import { fail } from "./syntax";

class Target {
  constructor(public output: Output, public pid: i32) {}
}

class Source {
  constructor(public input: Input, public pid: i32) {}
}

const targets: Map<string, Target> = new Map();
const sources: Map<string, Source> = new Map();

/** All that was written is where it belongs before another program looks. */
export function flushAll(): void {
  out.flush();
  const all = targets.values();
  for (let i = 0; i < all.length; i++) all[i].output.flush();
}

/** Runs a command with one end of a pipe as its standard input or output. @returns its pid; the other end is ours */
function runOn(command: string, pipe: Pipe, own: i32): i32 {
  flushAll();
  if (!pipe.open()) fail(0, "cannot make a pipe: " + reason());
  const streams = new Streams();
  streams.set(STDIN, own == STDIN ? pipe.reader : STDIN);
  streams.set(STDOUT, own == STDOUT ? pipe.writer : STDOUT);
  streams.set(STDERR, STDERR);
  const pid = spawn("/bin/sh", ["sh", "-c", command], environment(), streams, 0);
  if (pid < 0) fail(0, "cannot run '" + command + "': " + reason());
  closeFile(own == STDIN ? pipe.reader : pipe.writer);
  return pid;
}

/** Where `how` (`>`, `>>` or `|`) leads with that name; it stays open until it is closed. */
export function targetOf(how: string, name: string): Output {
  if (name == "/dev/stdout" || name == "-") return out;
  if (name == "/dev/stderr") return warnings;
  if (targets.has(name)) return targets.get(name).output;
  let fd = -1;
  let pid = 0;
  if (how == "|") {
    const pipe = new Pipe();
    pid = runOn(name, pipe, STDIN);
    fd = pipe.writer;
  } else fd = open(name, how == ">" ? REPLACE : WRITE | CREATE | APPEND);
  if (fd < 0) fail(0, "cannot write to '" + name + "': " + reason());
  targets.set(name, new Target(new Output(fd), pid));
  return targets.get(name).output;
}

/** Null when the file cannot be read. */
export function sourceOf(isCommand: bool, name: string): Input | null {
  if (sources.has(name)) return sources.get(name).input;
  let fd = STDIN;
  let pid = 0;
  if (isCommand) {
    const pipe = new Pipe();
    pid = runOn(name, pipe, STDOUT);
    fd = pipe.reader;
  } else if (name != "-") fd = open(name, READ);
  if (fd < 0) return null;
  sources.set(name, new Source(new Input(fd), pid));
  return sources.get(name).input;
}

function endOf(pid: i32): i32 {
  const ending = pid > 0 ? wait(pid) : null;
  return ending === null ? 0 : ending.code;
}

/** @returns the exit code of a command, 0 for a file, -1 for what is not open */
export function close(name: string): i32 {
  let code = name == "/dev/stdout" || name == "/dev/stderr" ? 0 : -1;
  if (targets.has(name)) {
    const target = targets.get(name);
    target.output.flush();
    closeFile(target.output.fd);
    targets.delete(name);
    code = endOf(target.pid);
  }
  if (sources.has(name)) {
    const source = sources.get(name);
    closeFile(source.input.fd);
    sources.delete(name);
    code = endOf(source.pid);
  }
  return code;
}

/** Also waits for the commands. */
export function closeAll(): void {
  flushAll();
  const names = targets.keys().concat(sources.keys());
  for (let i = 0; i < names.length; i++) close(names[i]);
}

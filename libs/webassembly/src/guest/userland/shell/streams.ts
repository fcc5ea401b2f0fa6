// Where the descriptors of a command lead. One plan serves both for programs, which are started with it, and for what the
// shell does itself, which puts its own descriptors there and back.
import { dup, dup2, umask } from "dvos/calls";
import { reason, succeeded } from "dvos/errors";
import { APPEND, close, CREATE, EXCLUSIVE, open, READ, REGULAR, removeFile, REPLACE, seek, status, WRITE } from "dvos/files";
import { out, writeAll } from "dvos/output";
import { Pipe, Streams } from "dvos/processes";
import { isDigit, toBytes } from "dvos/text";
import { fd_prestat_get } from "dvos/wasi";
import { withRandom } from "../names";
import { Expansion } from "./expansion";
import { unquoted } from "./parser";
import { Redirection } from "./syntax";

const CLOSED: i32 = -1;
/** From here on the shell has its directories, and other numbers for what scripts name so. */
const GIVEN: i32 = 3;
/** What the shell keeps for itself is above those that scripts name. */
const KEPT_FROM: i32 = 20;
/** A here-document up to this size waits in a pipe. */
const PIPE_BYTES: i32 = 32768;

/** The descriptors 3 to 9 of scripts, which are others here: at 3 are the directories. -1: not open. */
const named = new StaticArray<i32>(10).fill(CLOSED);
const prestat: usize = memory.data(8, 4);

/** Those that the shell was started with keep their names: `sh script 3<data`. */
export function adoptStreams(): void {
  for (let fd = GIVEN; fd < named.length && fd_prestat_get(fd, prestat) == 0; fd++) if (load<u8>(prestat) != 0) named[fd] = fd;
}

function isDevice(path: string): bool {
  const found = status(path);
  return found !== null && found.kind != REGULAR;
}

/** Closes a descriptor. One that the shell was started with leaves no gap: a program looks for its directories up to the first. */
function release(fd: i32): void {
  if (fd == CLOSED) return;
  if (fd < KEPT_FROM) install(fd, open("/dev/null", READ));
  else close(fd);
}

/** Moves a descriptor to another number. */
function install(to: i32, fd: i32): void {
  if (fd != CLOSED) dup2(fd, to);
  close(fd == CLOSED ? to : fd);
}

function copyOf(fd: i32): i32 {
  return fd == CLOSED ? CLOSED : max(dup(fd, KEPT_FROM), CLOSED);
}

export class Plan {
  error: string = "";
  private own: i32[] = [];
  private here: i32[] = [];
  private opened: i32[] = [];
  private saved: i32[] = [];

  add(own: i32, here: i32): void {
    this.own.push(own);
    this.here.push(here);
  }

  /** What a script runs in the background must not take the script's input. */
  readNothing(): void {
    const fd = open("/dev/null", READ);
    if (fd < 0) return;
    this.opened.push(fd);
    this.add(0, fd);
  }

  lookUp(fd: i32): i32 {
    const at = this.own.lastIndexOf(fd);
    if (at >= 0) return this.here[at];
    return fd < GIVEN ? fd : fd < named.length ? named[fd] : CLOSED;
  }

  /** Opens what the redirections name. @returns whether that succeeded */
  read(redirections: Redirection[], expansion: Expansion): bool {
    for (let i = 0; i < redirections.length && this.error == ""; i++) this.redirect(redirections[i], expansion);
    if (this.error == "" && expansion.error != "") this.error = expansion.error;
    return this.error == "";
  }

  private redirect(redirection: Redirection, expansion: Expansion): void {
    const operator = redirection.operator;
    if (redirection.fd >= named.length) {
      this.error = redirection.fd.toString() + ": descriptors go up to 9";
      return;
    }
    if (operator.startsWith("<<")) {
      const isPlain = unquoted(redirection.target) != redirection.target;
      this.add(redirection.fd, this.document(isPlain ? redirection.text : expansion.document(redirection.text)));
      return;
    }
    const target = expansion.single(redirection.target);
    if (expansion.error != "") return;
    if (operator == "<&" || operator == ">&") {
      if (target == "-") this.add(redirection.fd, CLOSED);
      else if (target.length != 1 || !isDigit(target.charCodeAt(0)) || this.lookUp(target.charCodeAt(0) - 48) == CLOSED) this.error = target + ": bad file descriptor";
      else this.add(redirection.fd, this.lookUp(target.charCodeAt(0) - 48));
      return;
    }
    const mode = operator == "<" ? READ : operator == ">>" ? WRITE | CREATE | APPEND : operator == "<>" ? READ | WRITE | CREATE : REPLACE;
    const fd = open(target, operator == ">" && expansion.state.has("C") && !isDevice(target) ? mode | EXCLUSIVE : mode);
    if (fd < 0) {
      this.error = (operator == "<" ? "cannot open " : "cannot create ") + target + ": " + reason();
      return;
    }
    this.opened.push(fd);
    this.add(redirection.fd, fd);
  }

  private document(text: string): i32 {
    const bytes = toBytes(text);
    const pipe = new Pipe();
    if (bytes.length - 1 <= PIPE_BYTES && pipe.open()) {
      writeAll(pipe.writer, changetype<usize>(bytes), bytes.length - 1);
      close(pipe.writer);
      this.opened.push(pipe.reader);
      return pipe.reader;
    }
    const path = withRandom("/tmp/.sh-XXXXXXXXXX", 10);
    const mask = umask(0o077);
    const fd = open(path, READ | WRITE | CREATE | EXCLUSIVE);
    umask(mask);
    if (fd >= 0) this.opened.push(fd);
    const isWritten = fd >= 0 && removeFile(path) && succeeded(writeAll(fd, changetype<usize>(bytes), bytes.length - 1));
    if (!isWritten || seek(fd, 0, 0) < 0) this.error = "cannot keep a here-document in /tmp: " + reason();
    return fd;
  }

  /** For a program to be started: the three standard ones always, and of the others those that are open. */
  forProgram(): Streams {
    const streams = new Streams();
    for (let own = 0; own < named.length; own++) {
      if (own >= GIVEN && this.lookUp(own) == CLOSED) continue;
      let here = this.lookUp(own);
      if (here == CLOSED) {
        here = open("/dev/null", READ | WRITE);
        this.opened.push(here);
      }
      streams.set(own, here);
    }
    return streams;
  }

  /** Puts the shell's own descriptors where they are to be. */
  enter(): void {
    if (this.own.length == 0) return;
    out.flush();
    // Copies first, since 1 may become what 2 was, and 2 what 1 was.
    const targets: i32[] = [];
    for (let own = 0; own < named.length; own++) {
      const isChanged = this.own.includes(own);
      this.saved.push(!isChanged ? CLOSED : own < GIVEN ? copyOf(own) : named[own]);
      targets.push(isChanged ? copyOf(this.lookUp(own)) : CLOSED);
    }
    for (let own = 0; own < named.length; own++) if (this.own.includes(own)) this.put(own, targets[own]);
  }

  private put(own: i32, fd: i32): void {
    if (own < GIVEN) install(own, fd);
    else named[own] = fd;
  }

  /** Puts them back. */
  leave(): void {
    if (this.saved.length > 0) out.flush();
    for (let own = 0; own < this.saved.length; own++) {
      if (!this.own.includes(own)) continue;
      if (own >= GIVEN) release(named[own]);
      this.put(own, this.saved[own]);
    }
    this.saved.length = 0;
    this.close();
  }

  /** After `exec` without a command: they stay as they are. */
  stay(): void {
    for (let i = 0; i < this.saved.length; i++) release(this.saved[i]);
    this.saved.length = 0;
    this.close();
  }

  close(): void {
    for (let i = 0; i < this.opened.length; i++) close(this.opened[i]);
    this.opened.length = 0;
  }
}

export function namedDescriptor(fd: i32): i32 {
  return fd < GIVEN ? fd : fd < named.length ? named[fd] : CLOSED;
}

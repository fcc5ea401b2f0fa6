// Where the descriptors of a command lead. One plan serves both for programs, which are started with it, and for what the
// shell does itself, which puts its own descriptors there and back.
import { dup, dup2 } from "dvos/calls";
import { reason } from "dvos/errors";
import { APPEND, close, CREATE, open, READ, REPLACE, WRITE } from "dvos/files";
import { out, writeAll } from "dvos/output";
import { Pipe, Streams } from "dvos/processes";
import { isDigit, toBytes } from "dvos/text";
import { fd_prestat_get } from "dvos/wasi";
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

  private lookUp(fd: i32): i32 {
    const at = this.own.lastIndexOf(fd);
    if (at >= 0) return this.here[at];
    return fd < GIVEN ? fd : fd < named.length ? named[fd] : CLOSED;
  }

  /** Opens what the redirections name. @returns whether that succeeded */
  read(redirections: Redirection[], expansion: Expansion, keepsFiles: bool): bool {
    for (let i = 0; i < redirections.length && this.error == ""; i++) this.redirect(redirections[i], expansion, keepsFiles);
    if (this.error == "" && expansion.error != "") this.error = expansion.error;
    return this.error == "";
  }

  private redirect(redirection: Redirection, expansion: Expansion, keepsFiles: bool): void {
    const operator = redirection.operator;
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
    const fd = open(target, mode);
    if (fd < 0) {
      this.error = (operator == "<" ? "cannot open " : "cannot create ") + target + ": " + reason();
      return;
    }
    if (!keepsFiles || redirection.fd < GIVEN) this.opened.push(fd);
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
    const path = "/tmp/.sh-" + changetype<usize>(this).toString() + "-" + bytes.length.toString();
    const fd = open(path, REPLACE);
    if (fd < 0) {
      this.error = "cannot create " + path + ": " + reason();
      return CLOSED;
    }
    writeAll(fd, changetype<usize>(bytes), bytes.length - 1);
    close(fd);
    const reader = open(path, READ);
    this.opened.push(reader);
    return reader;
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
    const targets: i32[] = [];
    for (let own = 0; own < GIVEN; own++) {
      this.saved.push(this.own.includes(own) ? dup(own, KEPT_FROM) : CLOSED);
      const here = this.lookUp(own);
      // Copies first, since 1 may become what 2 was, and 2 what 1 was.
      targets.push(this.own.includes(own) && here != CLOSED ? dup(here, KEPT_FROM) : CLOSED);
    }
    for (let own = 0; own < GIVEN; own++) {
      if (!this.own.includes(own)) continue;
      if (targets[own] == CLOSED) close(own);
      else {
        dup2(targets[own], own);
        close(targets[own]);
      }
    }
    for (let i = 0; i < this.own.length; i++) if (this.own[i] >= GIVEN && this.own[i] < named.length) named[this.own[i]] = this.here[i];
  }

  /** Puts them back. */
  leave(): void {
    if (this.saved.length > 0) out.flush();
    for (let own = 0; own < this.saved.length; own++) {
      if (!this.own.includes(own)) continue;
      if (this.saved[own] == CLOSED) close(own);
      else {
        dup2(this.saved[own], own);
        close(this.saved[own]);
      }
    }
    for (let i = 0; i < this.own.length; i++) if (this.own[i] >= GIVEN && this.own[i] < named.length) named[this.own[i]] = CLOSED;
    this.saved.length = 0;
    this.close();
  }

  /** After `exec` without a command: they stay as they are. */
  stay(): void {
    for (let i = 0; i < this.saved.length; i++) if (this.saved[i] != CLOSED) close(this.saved[i]);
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

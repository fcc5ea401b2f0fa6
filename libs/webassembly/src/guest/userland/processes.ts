// kill, env, xargs, time, nice, on, migrate: what starts, moves and ends processes.
import { Command, complain, complainOf, failWith, Given, missingOperand, misused, wholeNumber } from "dvos/command";
import * as dvos from "dvos/calls";
import { environment, variable } from "dvos/environment";
import { ENOENT, errno, fromStatus, reason } from "dvos/errors";
import { close, CREATE, open, READ, WRITE } from "dvos/files";
import { Input } from "dvos/input";
import { out, warn } from "dvos/output";
import { exec, findProgram, nodeIndex, run, spawn, Streams, wait } from "dvos/processes";
import { asByteUnits, parseWhole } from "dvos/text";
import { elapsed, SECOND } from "dvos/time";
import { STDIN } from "dvos/wasi";
import { fixed } from "./decimal";
import { unescape } from "./escapes";
import { closeInput } from "./inputs";
import { signalName, signalNames, signalNumber } from "./signals";

/** Goes on as the command. @returns its exit code when that fails */
export function become(words: string[], variables: string[]): i32 {
  const own = variables.filter((each) => each.startsWith("PATH="));
  const path = findProgram(words[0], own.length > 0 ? own[0].substring(5) : variable("PATH"));
  if (path !== null) exec(path, words, variables);
  complain("'" + words[0] + "': " + reason(path === null ? ENOENT : errno));
  return errno == ENOENT ? 127 : 126;
}

export const kill = new Command("kill", "[-SIGNAL | -s SIGNAL] PID... | -l", "sends a signal to processes, on any node", "", (given: Given): i32 => {
  const words = given.operands;
  let signal = 15;
  if (words.length > 0 && words[0] == "-l") {
    if (words.length == 1) out.line(signalNames().join(" "));
    for (let i = 1; i < words.length; i++) {
      const status = parseWhole(words[i]);
      const number = signalNumber(status > 128 ? (status - 128).toString() : words[i]);
      if (number < 0) return misused("'" + words[i] + "': invalid signal");
      out.line(status < 0 ? number.toString() : signalName(number));
    }
    return 0;
  }
  if (words.length > 0 && words[0].startsWith("-") && words[0] != "--") {
    const option = words.shift();
    const name = option == "-s" || option == "-n" ? (words.length > 0 ? words.shift() : "") : option.substring(1);
    signal = signalNumber(name);
    if (signal < 0) return misused("'" + name + "': invalid signal");
  }
  if (words.length > 0 && words[0] == "--") words.shift();
  if (words.length == 0) return misused("no process ID specified");
  let code = 0;
  for (let i = 0; i < words.length; i++) {
    const pid = parseWhole(words[i]);
    if (pid != <i32>pid) {
      code = failWith("'" + words[i] + "': arguments must be process or job IDs");
    } else if (fromStatus(dvos.kill(<i32>pid, signal)) < 0) {
      code = failWith("(" + words[i] + ") - " + reason());
    }
  }
  return code;
}, `
Signals by name or number: TERM (without a signal), KILL, INT, STOP, CONT, HUP. A negative PID means a process group, -1 all other processes.
`).raw();

export const env = new Command("env", "[-i] [-u NAME] [NAME=VALUE]... [COMMAND [WORD...]]", "runs a command with other variables, or prints them", `
  -i, --ignore-environment  with no variables but those given
  -u, --unset NAME  without NAME
  -0, --null  ends lines with a NUL
`, (given: Given): i32 => {
  let variables: string[] = [];
  if (!given.has("i")) variables = environment();
  const unset = given.all("u");
  for (let i = 0; i < unset.length; i++) variables = without(variables, unset[i]);
  const words = given.operands;
  while (words.length > 0 && words[0].indexOf("=") > 0) {
    const name = words[0].substring(0, words[0].indexOf("="));
    variables = without(variables, name);
    variables.push(words.shift());
  }
  if (words.length > 0) return become(words, variables);
  for (let i = 0; i < variables.length; i++) {
    out.put(variables[i]);
    out.byte(given.has("0") ? 0 : 10);
  }
  return 0;
});

export function without(variables: string[], name: string): string[] {
  const kept: string[] = [];
  for (let i = 0; i < variables.length; i++) if (!variables[i].startsWith(name + "=")) kept.push(variables[i]);
  return kept;
}

/** Words as xargs reads them: parted by blanks and lines, with quotes. */
class Words {
  private isEnded: bool = false;
  /** Whether the last word was the last of its line. */
  endsLine: bool = true;
  hasOpenQuote: bool = false;

  constructor(private input: Input, private separator: i32, private keepsBlanks: bool) {}

  next(): string | null {
    if (this.isEnded) return null;
    if (this.separator >= 0) return this.input.line(this.separator);
    let word = "";
    let isStarted = false;
    let quote = 0;
    for (;;) {
      let byte = this.input.byte();
      if (quote != 0 && (byte < 0 || byte == 10)) {
        complain("unmatched quote; quotes are special unless -0 or -d is given");
        this.hasOpenQuote = true;
        this.isEnded = true;
        return null;
      }
      if (byte < 0) {
        this.isEnded = true;
        break;
      }
      if (quote != 0 ? byte == quote : byte == 39 || byte == 34) {
        quote = quote != 0 ? 0 : byte;
        isStarted = true;
        continue;
      }
      if (quote == 0 && (byte == 10 || ((byte == 32 || byte == 9) && !(this.keepsBlanks && isStarted)))) {
        this.endsLine = byte == 10;
        if (isStarted) break;
        continue;
      }
      if (quote == 0 && byte == 92) byte = this.input.byte();
      if (byte < 0) continue;
      isStarted = true;
      word += String.fromCharCode(byte < 128 ? byte : 0xdc00 | byte);
    }
    return isStarted ? word : null;
  }
}

const WORDS_BYTES_MOST: i32 = 100000;

/** Commands that run side by side, so many at most; the DRVM spreads them over its nodes. */
class Crew {
  code: i32 = 0;
  private running: i32 = 0;

  constructor(private most: i32) {}

  /** @returns 0, or 126 or 127 when it cannot be started */
  start(words: string[]): i32 {
    if (this.running >= this.most) this.waitForOne();
    if (this.isAborted) return 0;
    const path = findProgram(words[0], variable("PATH"));
    if (path === null) return 127;
    if (spawn(path, words, environment(), new Streams(), 0) < 0) return errno == ENOENT ? 127 : 126;
    this.running++;
    return 0;
  }

  private waitForOne(): void {
    const ending = wait(-1);
    this.running--;
    if (ending !== null && (ending.code == 255 || ending.signal != 0)) this.code = ending.signal != 0 ? 125 : 124;
    else if (ending === null || ending.code != 0) this.code = max(this.code, 123);
  }

  /** A command has exited with 255 or was killed: no other is started. */
  get isAborted(): bool {
    return this.code > 123;
  }

  finish(): void {
    while (this.running > 0) this.waitForOne();
  }
}

export const xargs = new Command("xargs", "[-0rt] [-n COUNT] [-P COUNT] [-I TEXT] [COMMAND [WORD...]]", "runs a command with words from standard input", `
  -n, --max-args COUNT  no more than COUNT words at a time
  -I, --replace TEXT  once for each line, which takes the place of TEXT
  -L, --max-lines COUNT  the same as -n, by lines
  -P, --max-procs COUNT  runs so many commands side by side, on the nodes that have room
  -0, --null  words end with a NUL, as find -print0 writes them
  -d, --delimiter CHARACTER  words end with CHARACTER
  -r, --no-run-if-empty  does nothing when there are no words
  -t, --verbose  tells of each command
`, (given: Given): i32 => {
  const command = given.operands.length > 0 ? given.operands : ["echo"];
  const placeholder = given.value("I");
  const most = placeholder !== null ? 1 : given.has("n") ? wholeNumber(given.text("n", ""), "number") : given.has("L") ? wholeNumber(given.text("L", ""), "number") : i32.MAX_VALUE;
  if (most < 1) return 1;
  // The commands must not read what is meant as their words.
  const input = new Input(dvos.dup(STDIN, 0));
  dvos.cloexec(input.fd, 1);
  const nothing = open("/dev/null", READ);
  dvos.dup2(nothing, STDIN);
  close(nothing);
  const delimiter = given.value("d");
  if (delimiter !== null && asByteUnits(unescape(delimiter)).length != 1) return misused("the delimiter must be one byte: '" + delimiter + "'");
  const separator = given.has("0") ? 0 : delimiter !== null ? unescape(delimiter).charCodeAt(0) & 255 : -1;
  const source = new Words(input, separator, placeholder !== null);
  const atOnce = wholeNumber(given.text("P", "1"), "number");
  if (atOnce < 0) return 1;
  const crew = new Crew(atOnce == 0 ? i32.MAX_VALUE : <i32>atOnce);
  let hasRun = false;
  let next = source.next();
  while (next !== null || (!hasRun && !given.has("r") && placeholder === null)) {
    if (next !== null && next.length >= WORDS_BYTES_MOST) return misused("argument line too long");
    let words = command.slice(0);
    let size = 0;
    if (placeholder !== null) {
      for (let i = 0; i < words.length; i++) words[i] = words[i].replaceAll(placeholder, next!);
      next = source.next();
    } else {
      for (let count = 0; next !== null && count < most && size + next.length < WORDS_BYTES_MOST; ) {
        if (source.endsLine || !given.has("L")) count++;
        words.push(next);
        size += next.length + 1;
        next = source.next();
      }
    }
    if (given.has("t")) warn(words.join(" "));
    hasRun = true;
    const result = crew.start(words);
    if (crew.isAborted) break;
    if (result != 0) {
      complain(words[0] + ": " + reason());
      crew.finish();
      return result;
    }
  }
  const hasFailed = closeInput(input, "-") != 0 || source.hasOpenQuote;
  crew.finish();
  return hasFailed ? 1 : crew.code;
});

/** Nanoseconds of CPU that the children have used which were waited for. */
function childrenCpu(): i64 {
  const times = memory.data(16, 8);
  dvos.times(times);
  return load<i64>(times, 8);
}

export class Stopwatch {
  private cpu: i64 = childrenCpu();
  private start: i64 = elapsed();

  report(): void {
    warn("real " + fixed(<f64>(elapsed() - this.start) / <f64>SECOND, 3));
    warn("user " + fixed(<f64>(childrenCpu() - this.cpu) / <f64>SECOND, 3));
  }
}

export const time = new Command("time", "COMMAND [WORD...]", "tells how long a command takes, and how much CPU on all nodes", `
  -p  as POSIX has it, which is how it is anyway
`, (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  const stopwatch = new Stopwatch();
  const code = run(given.operands);
  stopwatch.report();
  if (code == 127) complain(given.operands[0] + ": " + reason());
  return code;
});

export const flock = new Command("flock", "[-nsx] (FILE COMMAND [WORD...] | FILE -c SCRIPT | DESCRIPTOR)", "runs a command while it has a lock on a file", `
  -s, --shared  others may have a shared lock, too
  -x, --exclusive  alone, as it is anyway
  -n, --nonblock  ends with 1 when it cannot have the lock at once
`, (given: Given): i32 => {
  const isOpen = given.operands.length == 1 && parseWhole(given.operands[0]) >= 0;
  if (given.operands.length < 2 && !isOpen) return missingOperand();
  const path = given.operands[0];
  let fd = isOpen ? <i32>parseWhole(path) : open(path, READ);
  if (fd < 0) fd = open(path, WRITE | CREATE);
  if (fd < 0) return complainOf(path);
  if (fromStatus(dvos.flock(fd, (given.lastOf("sx") == "s" ? 1 : 2) | (given.has("n") ? 4 : 0))) < 0) {
    if (!given.has("n")) complain(path + ": " + reason());
    return 1;
  }
  if (isOpen) return 0;
  const words = given.operands.slice(1);
  if (words[0] == "-c") words.unshift("sh");
  const code = run(words);
  if (code == 127) complain(words[0] + ": " + reason());
  close(fd);
  return code;
}, `
The lock counts for all processes of the DRVM, on whichever nodes they are, that ask for one: flock /tmp/lock sh -c 'echo one >> /home/log'
The lock of a DESCRIPTOR lasts until that is closed: ( flock 9; ... ) 9> /tmp/lock
`);

export const which = new Command("which", "NAME...", "tells where a command is", "", (given: Given): i32 => {
  let code = given.operands.length == 0 ? 1 : 0;
  for (let i = 0; i < given.operands.length; i++) {
    const path = findProgram(given.operands[i], variable("PATH"));
    if (path === null) code = 1;
    else out.line(path);
  }
  return code;
});

export const on = new Command("on", "NODE COMMAND [WORD...]", "runs a command on a node of the DRVM", "", (given: Given): i32 => {
  if (given.operands.length < 2) return misused("a node and a command are needed; nodes lists the nodes");
  const index = nodeIndex(given.operands[0]);
  if (index < 0) return failWith("the DRVM has no node " + given.operands[0] + "; nodes lists them");
  if (index != dvos.node_index() && fromStatus(dvos.migrate(index)) < 0) return failWith("cannot go to " + given.operands[0] + ": " + reason());
  return become(given.operands.slice(1), environment());
}, `
In the shell every part of a pipeline may have its own node: cat data | on node2 sort | on node3 uniq -c
`);

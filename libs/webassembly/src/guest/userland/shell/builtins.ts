// What only the shell itself can do.
import * as dvos from "dvos/calls";
import { ENOENT, errno, reason } from "dvos/errors";
import { currentUmask, close, isDirectory, MAY_RUN, mayAccess, open, READ, REGULAR } from "dvos/files";
import { Input } from "dvos/input";
import { out, warnings } from "dvos/output";
import { join, normalize, setWorkingDirectory } from "dvos/paths";
import { exec, findProgram } from "dvos/processes";
import { isDigit, joined, parseWhole } from "dvos/text";
import { modeText, parseMode } from "../modes";
import { resolved } from "../names";
import { quote } from "../printf";
import { commandOf } from "../registry";
import { signalNumber } from "../signals";
import { Builtin, builtinOf, builtins } from "./builtin";
import { giveTerminal } from "./foreground";
import { Interpreter, isOwn } from "./interpreter";
import { ulimit } from "./limits";
import { isName } from "./parser";
import { BREAK, CONTINUE, GO_ON, RETURN } from "./state";
import { namedDescriptor } from "./streams";
import { hasCaught } from "./traps";

function say(shell: Interpreter, words: string[], message: string): i32 {
  shell.complain(words[0] + ": " + message);
  return 1;
}

/** Of a special builtin, whose errors end a script. */
function fatal(shell: Interpreter, words: string[], message: string): i32 {
  return shell.complainAndFail(words[0] + ": " + message);
}

function number(shell: Interpreter, words: string[], otherwise: i32): i32 {
  if (words.length < 2) return otherwise;
  const value = parseWhole(words[1]);
  if (value >= 0) return <i32>min<i64>(value, i32.MAX_VALUE);
  return fatal(shell, words, "Illegal number: " + words[1]);
}

function cd(shell: Interpreter, words: string[]): i32 {
  const state = shell.state;
  let at = 1;
  while (at < words.length && (words[at] == "-P" || words[at] == "-L" || words[at] == "--")) at++;
  let target = at < words.length ? words[at] : state.text("HOME");
  if (target == "") return say(shell, words, "HOME not set");
  const isBack = target == "-";
  if (isBack) target = state.text("OLDPWD");
  const bases = target.startsWith("/") || target.startsWith(".") ? new Array<string>() : state.text("CDPATH").split(":");
  while (bases.length > 0 && !isDirectory(join(bases[0], target))) bases.shift();
  const base = bases.length > 0 ? bases[0] : "";
  const physical = words.lastIndexOf("-P") > words.lastIndexOf("-L") ? resolved(join(base, target)) : null;
  const path = physical !== null ? physical : normalize(join(base, target));
  if (!isDirectory(path)) return say(shell, words, target + ": " + reason(errno == ENOENT || errno == 0 ? ENOENT : 54));
  if (!mayAccess(path, MAY_RUN)) return say(shell, words, target + ": " + reason());
  state.set("OLDPWD", state.text("PWD", "/"));
  state.set("PWD", path);
  state.mark("PWD", true, false);
  setWorkingDirectory(path);
  if (isBack || base != "") out.line(path);
  return 0;
}

function leave(how: i32, shell: Interpreter, words: string[]): i32 {
  const levels = words.length < 2 ? 1 : parseWhole(words[1]);
  if (levels < 1) return fatal(shell, words, "Illegal number: " + words[1]);
  shell.levels = <i32>min<i64>(levels, shell.loops);
  if (shell.levels > 0) shell.leaving = how;
  return 0;
}

function set(shell: Interpreter, words: string[]): i32 {
  const state = shell.state;
  if (words.length == 1) {
    const names = state.names();
    for (let i = 0; i < names.length; i++) if (state.get(names[i]) !== null) out.line(names[i] + "=" + quote(state.text(names[i])));
    return 0;
  }
  const rest = words.slice(1);
  if (state.takeOptions(rest, "bmv") === null) return shell.complainAndFail("set: " + state.error);
  if (rest.length > 0) state.arguments = rest[0] == "--" || rest[0] == "-" ? rest.slice(1) : rest;
  return 0;
}

function declare(shell: Interpreter, words: string[], isExported: bool, isReadOnly: bool): i32 {
  const state = shell.state;
  if (words.length == 1 || words[1] == "-p") {
    const names = state.names();
    for (let i = 0; i < names.length; i++) {
      const name = names[i];
      if (isExported ? !state.isExported(name) : !state.isReadOnly(name)) continue;
      out.line(words[0] + " " + name + (state.get(name) === null ? "" : "=" + quote(state.text(name))));
    }
    return 0;
  }
  for (let i = 1; i < words.length; i++) {
    const equals = words[i].indexOf("=");
    const name = equals < 0 ? words[i] : words[i].substring(0, equals);
    if (!isName(name)) return fatal(shell, words, name + ": bad variable name");
    if (equals >= 0 && !state.set(name, words[i].substring(equals + 1))) return fatal(shell, words, state.error);
    state.mark(name, isExported, isReadOnly);
  }
  return 0;
}

function unset(shell: Interpreter, words: string[]): i32 {
  if (words.length > 1 && words[1].startsWith("-") && !["-f", "-v", "--"].includes(words[1])) return fatal(shell, words, "Illegal option " + words[1]);
  const ofFunctions = words.length > 1 && words[1] == "-f";
  for (let i = words.length > 1 && words[1].startsWith("-") ? 2 : 1; i < words.length; i++) {
    if (ofFunctions) shell.state.functions.delete(words[i]);
    else if (!shell.state.unset(words[i])) return fatal(shell, words, shell.state.error);
  }
  return 0;
}

function local(shell: Interpreter, words: string[]): i32 {
  if (!shell.state.isInFunction) return say(shell, words, "not in a function");
  for (let i = 1; i < words.length; i++) {
    const equals = words[i].indexOf("=");
    const name = equals < 0 ? words[i] : words[i].substring(0, equals);
    if (!isName(name)) return fatal(shell, words, name + ": bad variable name");
    shell.state.makeLocal(name);
    if (equals >= 0 && !shell.state.set(name, words[i].substring(equals + 1))) return fatal(shell, words, shell.state.error);
  }
  return 0;
}

function shift(shell: Interpreter, words: string[]): i32 {
  const count = number(shell, words, 1);
  if (count > shell.state.arguments.length) return fatal(shell, words, "can't shift that many");
  shell.state.arguments = shell.state.arguments.slice(count);
  return 0;
}

/** What new files are kept from: `022`, or by -S and in letters what they may have. */
function umask(shell: Interpreter, words: string[]): i32 {
  const mask = currentUmask();
  const inLetters = words.length > 1 && words[1] == "-S";
  if (words.length == (inLetters ? 2 : 1)) {
    const letters = modeText(REGULAR, 0o777 & ~mask).replaceAll("-", " ");
    if (inLetters) out.line("u=" + part(letters, 1) + ",g=" + part(letters, 4) + ",o=" + part(letters, 7));
    else out.line(mask.toString(8).padStart(4, "0"));
    return 0;
  }
  const text = words[inLetters ? 2 : 1];
  const mode = parseMode(text, 0o777 & ~mask, false);
  if (mode < 0) return say(shell, words, "Illegal mode: " + text);
  dvos.umask((isDigit(text.charCodeAt(0)) ? mode : ~mode) & 0o777);
  return 0;
}

function part(letters: string, from: i32): string {
  return letters.substring(from, from + 3).replaceAll(" ", "");
}

/** A line in words: the last variable gets all that is left. Takes no byte behind the line. */
function read(shell: Interpreter, words: string[]): i32 {
  const state = shell.state;
  let at = 1;
  let isRaw = false;
  let fd = 0;
  while (at < words.length && words[at].startsWith("-")) {
    let option = words[at++];
    if (option.startsWith("-r")) {
      isRaw = true;
      option = "-" + option.substring(2);
    }
    if (option == "-") continue;
    if (option == "-p" && at < words.length) {
      out.flush();
      warnings.put(words[at++]);
      warnings.flush();
    } else if (option == "-u" && at < words.length) fd = namedDescriptor(<i32>parseWhole(words[at++]));
    else return say(shell, words, "Illegal option " + option);
  }
  const input = new Input(fd, 1);
  let line = "";
  let isEnded = false;
  for (let part = input.line(); part !== null; part = input.line()) {
    line += part;
    isEnded = input.isWhole;
    let slashes = 0;
    while (slashes < part.length && part.charAt(part.length - 1 - slashes) == "\\") slashes++;
    if (isRaw || slashes % 2 == 0) break;
    line = line.substring(0, line.length - 1);
  }
  const separators = state.text("IFS", " \t\n");
  const names = at < words.length ? words.slice(at) : ["REPLY"];
  let from = 0;
  for (let i = 0; i < names.length; i++) {
    while (from < line.length && separators.includes(line.charAt(from)) && " \t".includes(line.charAt(from))) from++;
    let value = "";
    const isLast = i == names.length - 1;
    while (from < line.length && (isLast || !separators.includes(line.charAt(from)))) {
      if (!isRaw && line.charAt(from) == "\\" && from + 1 < line.length) from++;
      value += line.charAt(from++);
    }
    if (isLast) {
      let end = value.length;
      while (end > 0 && separators.includes(value.charAt(end - 1)) && " \t".includes(value.charAt(end - 1))) end--;
      // A single field loses the separator that ends it.
      let first = 0;
      while (first < end && !separators.includes(value.charAt(first))) first++;
      value = value.substring(0, first == end - 1 && (isRaw || !line.endsWith("\\" + value.charAt(first))) ? first : end);
    } else {
      while (from < line.length && " \t".includes(line.charAt(from)) && separators.includes(line.charAt(from))) from++;
      if (from < line.length && separators.includes(line.charAt(from)) && !" \t".includes(line.charAt(from))) from++;
    }
    if (!isName(names[i])) return say(shell, words, names[i] + ": bad variable name");
    if (!state.set(names[i], value)) return say(shell, words, state.error);
  }
  return isEnded ? 0 : 1;
}

function source(shell: Interpreter, words: string[]): i32 {
  if (words.length < 2) return say(shell, words, "a file is missing");
  const path = words[1].includes("/") ? words[1] : findProgram(words[1], shell.state.text("PATH") + ":.");
  const fd = path === null ? -1 : open(path, READ);
  if (fd < 0) {
    say(shell, words, "cannot open " + words[1] + ": " + reason());
    return shell.failed(2);
  }
  const text = readAll(fd);
  const former = shell.state.arguments;
  if (words.length > 2) shell.state.arguments = words.slice(2);
  const code = shell.runText(text, words[1]);
  if (words.length > 2) shell.state.arguments = former;
  if (shell.leaving == RETURN) shell.leaving = GO_ON;
  return code;
}

export function readAll(fd: i32): string {
  const input = new Input(fd);
  const lines: string[] = [];
  for (let line = input.line(); line !== null; line = input.line()) lines.push(line);
  close(fd);
  return joined(lines, "\n");
}

function become(shell: Interpreter, words: string[]): i32 {
  if (words.length == 1) return 0;
  const path = findProgram(words[1], shell.state.get("PATH"));
  if (path !== null) exec(path, words.slice(1), shell.state.environment());
  say(shell, words, words[1] + ": " + (path === null ? "not found" : reason()));
  return shell.failed(path === null ? 127 : 126);
}

function trap(shell: Interpreter, words: string[]): i32 {
  if (words.length > 1 && words[1] == "--") words.splice(1, 1);
  if (words.length == 1) {
    if (shell.exitTrap != "") out.line("trap -- " + quote(shell.exitTrap) + " EXIT");
    shell.traps.print();
    return 0;
  }
  const hasCommand = words.length > 2 && parseWhole(words[1]) < 0;
  const resets = !hasCommand || words[1] == "-";
  for (let i = hasCommand ? 2 : 1; i < words.length; i++) {
    if (words[i] == "EXIT" || words[i] == "0") {
      shell.exitTrap = resets ? "" : words[1];
      continue;
    }
    const signal = signalNumber(words[i]);
    if (signal <= 0) return say(shell, words, words[i] + ": bad trap");
    if (!shell.traps.set(signal, words[1], resets)) return say(shell, words, words[i] + ": " + reason());
  }
  return 0;
}

function waitFor(shell: Interpreter, words: string[]): i32 {
  const jobs = shell.jobs;
  if (words.length == 2 && words[1] == "-n") return jobs.collect(null);
  let code = 0;
  if (words.length == 1) {
    const all = jobs.all.slice(0);
    for (let i = 0; i < all.length; i++) code = jobs.collect(all[i]);
    return hasCaught() ? code : 0;
  }
  for (let i = 1; i < words.length; i++) {
    const job = words[i].startsWith("%") ? jobs.find(words[i]) : jobs.ofProcess(<i32>parseWhole(words[i]));
    code = job === null ? 127 : jobs.collect(job);
  }
  return code;
}

function history(shell: Interpreter, words: string[]): i32 {
  const lines = shell.history;
  for (let i = max(0, lines.length - number(shell, words, lines.length)); i < lines.length; i++) out.line((i + 1).toString().padStart(5) + "  " + lines[i]);
  return 0;
}

function jobs(shell: Interpreter, words: string[]): i32 {
  if (words.slice(1).some((word) => word != "-l" && word != "-p")) return say(shell, words, "usage: jobs [-l | -p]");
  shell.jobs.look();
  const all = shell.jobs.all;
  if (words.includes("-p")) {
    for (let i = 0; i < all.length; i++) if (all[i].pids.length > 0) out.line(all[i].pids[0].toString());
    return 0;
  }
  for (let i = 0; i < all.length; i++) {
    const job = all[i];
    const state = job.pids.length == 0 ? "Done" : job.isStopped ? "Stopped" : "Running";
    const pid = words.includes("-l") ? job.lastPid.toString() + " " : "";
    out.line("[" + job.number.toString() + "]  " + pid + state.padEnd(8) + " " + job.text);
  }
  for (let i = all.length - 1; i >= 0; i--) if (all[i].pids.length == 0) all.splice(i, 1);
  return 0;
}

function resume(shell: Interpreter, words: string[], isForeground: bool): i32 {
  const job = shell.jobs.find(words.length > 1 ? words[1] : "");
  if (job === null) return say(shell, words, words.length > 1 ? words[1] + ": no such job" : "no current job");
  out.line(isForeground ? job.text : "[" + job.number.toString() + "] " + job.text);
  out.flush();
  job.isStopped = false;
  if (isForeground && job.group > 0) giveTerminal(job.group);
  const signal = signalNumber("CONT");
  if (job.group > 0) dvos.kill(-job.group, signal);
  else for (let i = 0; i < job.pids.length; i++) dvos.kill(job.pids[i], signal);
  return isForeground ? shell.jobs.waitFor(job, shell) : 0;
}

/** Also of jobs. */
function kill(shell: Interpreter, words: string[]): i32 {
  // A group is a negative number, which must not look like a signal.
  if (words.length > 1 && words[1].startsWith("%")) words = ["kill", "-TERM"].concat(words.slice(1));
  for (let i = 1; i < words.length; i++) {
    if (!words[i].startsWith("%")) continue;
    const job = shell.jobs.find(words[i]);
    if (job === null || job.pids.length == 0) return say(shell, words, words[i] + ": no such job");
    words[i] = job.group > 0 ? "-" + job.group.toString() : job.pids[0].toString();
    if (job.group == 0) for (let k = 1; k < job.pids.length; k++) words.push(job.pids[k].toString());
  }
  return commandOf("kill")!.run(words);
}

function alias(shell: Interpreter, words: string[]): i32 {
  const aliases = shell.state.aliases;
  if (words.length == 1) {
    const names = aliases.keys().sort();
    for (let i = 0; i < names.length; i++) out.line(names[i] + "=" + quote(aliases.get(names[i])));
  }
  for (let i = 1; i < words.length; i++) {
    const equals = words[i].indexOf("=");
    if (equals > 0) aliases.set(words[i].substring(0, equals), words[i].substring(equals + 1));
    else if (aliases.has(words[i])) out.line(words[i] + "=" + quote(aliases.get(words[i])));
    else return say(shell, words, words[i] + " not found");
  }
  return 0;
}

function unalias(shell: Interpreter, words: string[]): i32 {
  for (let i = 1; i < words.length; i++) {
    if (words[i] == "-a") shell.state.aliases.clear();
    else if (!shell.state.aliases.delete(words[i])) return say(shell, words, words[i] + " not found");
  }
  return 0;
}

/** What a name means, as `type` and `command -v` tell it; "" when nothing. */
function meaning(shell: Interpreter, name: string, isShort: bool): string {
  const state = shell.state;
  if (state.aliases.has(name)) return isShort ? "alias " + name + "=" + quote(state.aliases.get(name)) : name + " is an alias for " + state.aliases.get(name);
  if (state.functions.has(name)) return isShort ? name : name + " is a shell function";
  if (builtinOf(name) !== null || isOwn(name)) return isShort ? name : name + " is a shell builtin";
  const path = findProgram(name, state.get("PATH"));
  return path === null ? "" : isShort ? path : name + " is " + path;
}

function hash(shell: Interpreter, words: string[]): i32 {
  for (let i = 1; i < words.length; i++) if (words[i] != "-r" && meaning(shell, words[i], true) == "") return say(shell, words, words[i] + ": not found");
  return 0;
}

function type(shell: Interpreter, words: string[]): i32 {
  let code = 0;
  for (let i = 1; i < words.length; i++) {
    const text = meaning(shell, words[i], false);
    if (text == "") code = 127;
    out.line(text == "" ? words[i] + ": not found" : text);
  }
  return code;
}

function command(shell: Interpreter, words: string[]): i32 {
  if (words.length > 2 && (words[1] == "-v" || words[1] == "-V")) {
    const text = meaning(shell, words[2], words[1] == "-v");
    if (text == "") return 127;
    out.line(text);
    return 0;
  }
  let rest = words.slice(1);
  if (rest.length > 0 && (rest[0] == "-p" || rest[0] == "--")) rest = rest.slice(1);
  return rest.length == 0 ? 0 : shell.runWords(rest);
}

/** `getopts LETTERS NAME [WORD…]`: one option at each call. */
function getopts(shell: Interpreter, words: string[]): i32 {
  const state = shell.state;
  if (words.length < 3) return say(shell, words, "usage: getopts LETTERS NAME [WORD...]");
  const given = words.length > 3 ? words.slice(3) : state.arguments;
  let index = <i32>max<i64>(1, parseWhole(state.text("OPTIND", "1")));
  if (index == 1 && shell.optionAt > 1 && state.text("OPTIND") == "1" && shell.optionIndex != 1) shell.optionAt = 1;
  if (index != shell.optionIndex) shell.optionAt = 1;
  const word = index <= given.length ? given[index - 1] : "";
  if (shell.optionAt == 1 && (!word.startsWith("-") || word == "-" || word == "--")) {
    if (word == "--") state.set("OPTIND", (index + 1).toString());
    state.set(words[2], "?");
    return 1;
  }
  const letter = word.charAt(shell.optionAt++);
  const letters = words[1];
  const at = letters.indexOf(letter, letters.startsWith(":") ? 1 : 0);
  const isLast = shell.optionAt >= word.length;
  state.unset("OPTARG");
  let found = letter;
  if (at < 0 || letter == ":") {
    found = "?";
    if (letters.startsWith(":")) state.set("OPTARG", letter);
    else say(shell, words, "illegal option -- " + letter);
  } else if (letters.charAt(at + 1) == ":") {
    if (!isLast) state.set("OPTARG", word.substring(shell.optionAt));
    else if (index < given.length) state.set("OPTARG", given[index++]);
    else {
      found = letters.startsWith(":") ? ":" : "?";
      if (letters.startsWith(":")) state.set("OPTARG", letter);
      else say(shell, words, "option requires an argument -- " + letter);
    }
    shell.optionAt = word.length;
  }
  if (shell.optionAt >= word.length) {
    index++;
    shell.optionAt = 1;
  }
  shell.optionIndex = index;
  state.set("OPTIND", index.toString());
  state.set(words[2], found);
  return 0;
}

const all: Builtin[] = [
  new Builtin(":", "[WORD...]", "does nothing", (shell: Interpreter, words: string[]): i32 => 0).special(),
  new Builtin(".", "FILE [WORD...]", "runs a script in this shell", source).special(),
  new Builtin("source", "FILE [WORD...]", "runs a script in this shell", source).special(),
  new Builtin("alias", "[NAME[=TEXT]...]", "gives commands short names", alias),
  new Builtin("bg", "[JOB]", "lets a stopped job go on in the background", (shell: Interpreter, words: string[]): i32 => resume(shell, words, false)),
  new Builtin("break", "[COUNT]", "ends a loop", (shell: Interpreter, words: string[]): i32 => leave(BREAK, shell, words)).special(),
  new Builtin("cd", "[DIRECTORY | -]", "goes to a directory", cd),
  new Builtin("command", "[-v] NAME [WORD...]", "runs a command and no function of that name", command),
  new Builtin("continue", "[COUNT]", "goes on with the next round of a loop", (shell: Interpreter, words: string[]): i32 => leave(CONTINUE, shell, words)).special(),
  new Builtin("eval", "[WORD...]", "runs its words as a command", (shell: Interpreter, words: string[]): i32 => shell.runText(words.slice(1).join(" "))).special(),
  new Builtin("exec", "[COMMAND...]", "goes on as another program, or keeps redirections", become).special(),
  new Builtin("exit", "[CODE]", "ends the shell", (shell: Interpreter, words: string[]): i32 => {
    const code = number(shell, words, shell.state.code);
    shell.exit(code);
    return code;
  }).special(),
  new Builtin("export", "[NAME[=VALUE]...]", "gives variables to programs", (shell: Interpreter, words: string[]): i32 => declare(shell, words, true, false)).special(),
  new Builtin("fg", "[JOB]", "brings a job to the foreground", (shell: Interpreter, words: string[]): i32 => resume(shell, words, true)),
  new Builtin("getopts", "LETTERS NAME [WORD...]", "reads the options of a script", getopts),
  new Builtin("hash", "[-r] [NAME...]", "checks that commands exist; they are looked for each time", hash),
  new Builtin("history", "[COUNT]", "lists the lines that were typed", history),
  new Builtin("jobs", "[-l | -p]", "lists the jobs, with their pids, or those alone", jobs),
  new Builtin("kill", "[-SIGNAL] PID|%JOB...", "sends a signal", kill),
  new Builtin("local", "NAME[=VALUE]...", "makes variables of a function", local),
  new Builtin("read", "[-r] [-p TEXT] [NAME...]", "reads a line into variables", read),
  new Builtin("readonly", "[NAME[=VALUE]...]", "keeps variables from being changed", (shell: Interpreter, words: string[]): i32 => declare(shell, words, false, true)).special(),
  new Builtin("return", "[CODE]", "ends a function", (shell: Interpreter, words: string[]): i32 => {
    shell.state.code = number(shell, words, shell.state.code) & 255;
    shell.leaving = RETURN;
    return shell.state.code;
  }).special(),
  new Builtin("set", "[-aCefnux] [-o OPTION] [--] [WORD...]", "sets options and arguments", set).special(),
  new Builtin("shift", "[COUNT]", "drops the first arguments", shift).special(),
  new Builtin("trap", "[COMMAND SIGNAL...]", "runs a command on a signal, or at the end", trap).special(),
  new Builtin("type", "NAME...", "tells what a name means", type),
  new Builtin("ulimit", "[-SHa] [-ntuv] [NUMBER | unlimited]", "tells or sets what programs may use", ulimit),
  new Builtin("umask", "[-S] [MODE]", "tells or sets what new files are not allowed", umask),
  new Builtin("unalias", "[-a] NAME...", "forgets short names", unalias),
  new Builtin("unset", "[-f] NAME...", "forgets variables or functions", unset).special(),
  new Builtin("wait", "[-n | PID... | JOB...]", "waits for background jobs, or with -n for the next that ends", waitFor),
];

for (let i = 0; i < all.length; i++) builtins.push(all[i]);

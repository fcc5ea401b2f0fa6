// Runs what the parser has read.
import { Command } from "dvos/command";
import { setpgid } from "dvos/calls";
import { close } from "dvos/files";
import { out, warn } from "dvos/output";
import { proc_exit } from "dvos/wasi";
import { matchesPattern } from "../patterns";
import { quote } from "../printf";
import { commandOf } from "../registry";
import { Stopwatch } from "../processes";
import { Builtin, builtinOf } from "./builtin";
import { outputOf, runSubshell, startPart, startPipeline, startProgram } from "./children";
import { Expansion } from "./expansion";
import { takeTerminal } from "./foreground";
import { Job, Jobs } from "./jobs";
import { Parser } from "./parser";
import { ABORT, BREAK, CONTINUE, GO_ON, RETURN, State } from "./state";
import { Plan } from "./streams";
import { hasCaught, heedTerminal, nextCaught, SIGINT, Traps } from "./traps";
import { AND, FOR, FUNCTION, GROUP, IF, LIST, Node, OR, PIPELINE, SIMPLE, SUBSHELL, WHILE } from "./syntax";

/** Commands of the registry that the shell runs itself: they only print or judge. */
const OWN: string[] = ["echo", "printf", "test", "[", "true", "false", "pwd", "basename", "dirname", "seq"];

export function isOwn(name: string): bool {
  return OWN.includes(name);
}

/** A full disk fails the command, not the shell. */
function runRedirected(command: Command, words: string[]): i32 {
  const endsOnError = out.endsOnError;
  out.endsOnError = false;
  const code = command.run(words);
  out.flush();
  const hasFailed = out.error != 0;
  out.error = 0;
  out.endsOnError = endsOnError;
  return hasFailed ? 1 : code;
}

const CALLS_MAX: i32 = 500;

export class Interpreter {
  jobs: Jobs = new Jobs();
  /** The lines of a session, oldest first. */
  history: string[] = [];
  isInteractive: bool = false;
  /** What ends the commands that are being run, and how many loops of them. */
  leaving: i32 = GO_ON;
  levels: i32 = 0;
  /** How many loops are being run. */
  loops: i32 = 0;
  exitTrap: string = "";
  traps: Traps = new Traps();
  /** Where `getopts` is: the word, and the letter in it. */
  optionIndex: i32 = 1;
  optionAt: i32 = 1;
  /** Of the last command substitution. */
  substitutedCode: i32 = 0;
  /** Within conditions a failure does not end the shell under -e. */
  private conditions: i32 = 0;
  private calls: i32 = 0;
  /** Of the command that is being run. */
  line: i32 = 1;

  constructor(public state: State) {}

  expansion(): Expansion {
    return new Expansion(this.state, substitute);
  }

  // --- beginnings and ends ---

  /** Runs a script line by line, so that an alias works from the next line on. */
  runText(text: string, name: string = ""): i32 {
    const parser = new Parser(text);
    parser.aliases = this.state.aliases;
    let code = 0;
    for (let line = parser.nextLine(); line !== null; line = parser.nextLine()) {
      if (!this.state.has("n") || this.isInteractive) code = this.run(line);
      if (this.leaving != GO_ON) return this.state.code;
    }
    if (parser.error != "") {
      this.line = parser.lineNumber();
      this.complain((name == "" ? "" : name + ": ") + parser.error);
      code = this.failed(2);
    }
    return code;
  }

  /** With the line of the script, unless somebody types. */
  complain(message: string): void {
    warn(this.state.name + ": " + (this.isInteractive ? "" : this.line.toString() + ": ") + message);
  }

  /** An error that ends a script, and in a session the line. */
  failed(code: i32): i32 {
    this.state.code = code;
    if (this.isInteractive) this.leaving = ABORT;
    else this.exit(code);
    return code;
  }

  exit(code: i32): void {
    const trap = this.exitTrap;
    this.exitTrap = "";
    if (trap != "") {
      this.leaving = GO_ON;
      this.state.code = code;
      this.runText(trap);
    }
    out.flush();
    proc_exit(code);
  }

  // --- commands ---

  run(node: Node): i32 {
    // The engine's stack limits recursion, so what only wraps one command gets no frames.
    while ((node.kind == LIST || node.kind == GROUP) && node.parts.length == 1 && node.redirections.length == 0 && !node.isBackground && this.leaving == GO_ON) {
      node = node.parts[0];
    }
    const code = this.runNode(node);
    this.state.code = code;
    if (hasCaught()) this.runTraps();
    return code;
  }

  private runTraps(): void {
    const code = this.state.code;
    for (let signal = nextCaught(); signal > 0; signal = nextCaught()) {
      const command = this.traps.commandFor(signal);
      if (command != "") this.runText(command);
      else if (signal == SIGINT && this.isInteractive) this.leaving = ABORT;
    }
    this.state.code = code;
  }

  private runNode(node: Node): i32 {
    if (node.isBackground) return this.runInBackground(node);
    const kind = node.kind;
    if (kind == SIMPLE) return this.checked(this.simple(node));
    if (kind == PIPELINE) return this.pipeline(node);
    if (kind == LIST) return this.list(node);
    if (kind == AND || kind == OR) {
      this.conditions++;
      const code = this.run(node.parts[0]);
      this.conditions--;
      return this.leaving != GO_ON || (code == 0) != (kind == AND) ? code : this.run(node.parts[1]);
    }
    if (kind == FUNCTION) {
      this.state.functions.set(node.name, node.parts[0]);
      return 0;
    }
    const plan = new Plan();
    if (!plan.read(node.redirections, this.expansion())) return this.checked(this.refuse(plan));
    plan.enter();
    const isLoop = kind == WHILE || kind == FOR;
    if (isLoop) this.loops++;
    const code = kind == SUBSHELL ? runSubshell(this, node) : this.compound(node);
    if (isLoop) this.loops--;
    plan.leave();
    return kind == SUBSHELL ? this.checked(code) : code;
  }

  /** Ends the shell under -e when a command has failed that nobody asks about. */
  private checked(code: i32): i32 {
    if (code != 0 && this.state.has("e") && this.conditions == 0 && this.leaving == GO_ON) this.exit(code);
    return code;
  }

  refuse(plan: Plan): i32 {
    this.complain(plan.error);
    plan.close();
    return 1;
  }

  private list(node: Node): i32 {
    let code = 0;
    for (let i = 0; i < node.parts.length && this.leaving == GO_ON; i++) code = this.run(node.parts[i]);
    return this.leaving == GO_ON ? code : this.state.code;
  }

  private condition(node: Node): bool {
    this.conditions++;
    const code = this.run(node);
    this.conditions--;
    return code == 0;
  }

  private compound(node: Node): i32 {
    const parts = node.parts;
    if (node.kind == GROUP) return this.run(parts[0]);
    if (node.kind == IF) {
      let i = 0;
      for (; i + 1 < parts.length; i += 2) {
        const holds = this.condition(parts[i]);
        if (this.leaving != GO_ON) return this.state.code;
        if (holds) return this.run(parts[i + 1]);
      }
      return i < parts.length ? this.run(parts[i]) : 0;
    }
    if (node.kind == WHILE) {
      let code = 0;
      while (this.condition(parts[0]) != node.isNegated || this.leaving != GO_ON) {
        if (this.leaving == GO_ON) code = this.run(parts[1]);
        if (this.endsLoop()) break;
      }
      return this.leaving == GO_ON ? code : this.state.code;
    }
    if (node.kind == FOR) return this.forEach(node);
    return this.choose(node);
  }

  /** After a round of a loop. */
  private endsLoop(): bool {
    if (this.leaving != BREAK && this.leaving != CONTINUE) return this.leaving != GO_ON;
    const isOurs = --this.levels <= 0;
    const goesOn = this.leaving == CONTINUE && isOurs;
    if (isOurs) this.leaving = GO_ON;
    return !goesOn;
  }

  private forEach(node: Node): i32 {
    const expansion = this.expansion();
    const words = node.takesArguments ? this.state.arguments.slice(0) : expansion.words(node.words);
    if (expansion.error != "") return this.complainAndFail(expansion.error);
    let code = 0;
    for (let i = 0; i < words.length; i++) {
      if (!this.state.set(node.name, words[i])) return this.complainAndFail(this.state.error);
      code = this.run(node.parts[0]);
      if (this.endsLoop()) break;
    }
    return this.leaving == GO_ON ? code : this.state.code;
  }

  private choose(node: Node): i32 {
    const expansion = this.expansion();
    const word = expansion.single(node.words[0]);
    for (let i = 0; i < node.parts.length; i++) {
      const branch = node.parts[i];
      for (let k = 0; k < branch.words.length; k++) {
        if (expansion.error == "" && matchesPattern(word, expansion.asPattern(branch.words[k]))) return this.run(branch.parts[0]);
      }
    }
    return expansion.error == "" ? 0 : this.complainAndFail(expansion.error);
  }

  complainAndFail(message: string): i32 {
    this.complain(message);
    return this.failed(2);
  }

  // --- simple commands ---

  assign(node: Node): bool {
    for (let i = 0; i < node.assignments.length; i++) {
      const text = node.assignments[i];
      const equals = text.indexOf("=");
      const expansion = this.expansion();
      const value = expansion.single(text.substring(equals + 1));
      if (expansion.error != "" || !this.state.set(text.substring(0, equals), value)) {
        this.complainAndFail(expansion.error != "" ? expansion.error : this.state.error);
        return false;
      }
      if (node.words.length == 0) this.trace([text.substring(0, equals + 1) + value]);
    }
    return true;
  }

  trace(words: string[]): void {
    if (!this.state.has("x")) return;
    let line = this.state.text("PS4", "+ ");
    for (let i = 0; i < words.length; i++) line += (i > 0 ? " " : "") + quote(words[i]);
    warn(line);
  }

  /** The words of a command, or null after an error. */
  wordsOf(node: Node): string[] | null {
    const expansion = this.expansion();
    const words = expansion.words(node.words);
    if (expansion.error == "") return words;
    this.complainAndFail(expansion.error);
    return null;
  }

  private simple(node: Node): i32 {
    this.substitutedCode = 0;
    this.line = node.line;
    const words = this.wordsOf(node);
    return words === null ? this.state.code : this.runExpanded(node, words);
  }

  runExpanded(node: Node, words: string[]): i32 {
    if (words.length > 0) this.trace(words);
    const plan = new Plan();
    if (!plan.read(node.redirections, this.expansion())) {
      const code = this.refuse(plan);
      return words.length > 0 && words[0] == "exec" ? this.failed(2) : code;
    }
    if (words.length == 0) {
      plan.close();
      return this.assign(node) ? this.substitutedCode : this.state.code;
    }
    const name = words[0];
    if (this.state.functions.has(name)) return this.inside(node, plan, words, null, null);
    const builtin = builtinOf(name);
    if (builtin !== null) return this.inside(node, plan, words, builtin, null);
    if (OWN.includes(name)) return this.inside(node, plan, words, null, commandOf(name));
    const job = new Job(node.text);
    const code = startProgram(this, node, words, plan, job);
    plan.close();
    return code != 0 ? code : this.jobs.waitFor(job, this);
  }

  /** What the shell does itself. Assignments before it hold as long as it runs; before special builtins they stay. */
  private inside(node: Node, plan: Plan, words: string[], builtin: Builtin | null, command: Command | null): i32 {
    const staysSet = builtin !== null && builtin.isSpecial && words[0] != "exec";
    if (node.assignments.length > 0 && !staysSet) this.state.enterFor(node.assignments);
    let code = this.state.code;
    if (this.assign(node)) {
      plan.enter();
      if (builtin !== null) code = builtin.body(this, words);
      else if (command !== null) code = node.redirections.length > 0 ? runRedirected(command, words) : command.run(words);
      else code = this.call(words);
      if (builtin !== null && words[0] == "exec" && words.length == 1) plan.stay();
      else plan.leave();
    }
    if (node.assignments.length > 0 && !staysSet) this.state.leave();
    return code;
  }

  call(words: string[]): i32 {
    if (this.calls >= CALLS_MAX) return this.complainAndFail(words[0] + ": too many functions call one another");
    const former = this.state.arguments;
    this.state.arguments = words.slice(1);
    this.state.enter();
    this.calls++;
    let code = this.run(this.state.functions.get(words[0]));
    this.calls--;
    this.state.leave();
    this.state.arguments = former;
    if (this.leaving == RETURN) {
      this.leaving = GO_ON;
      code = this.state.code;
    }
    return code;
  }

  /** For `command`: no function of that name. */
  runWords(words: string[]): i32 {
    const builtin = builtinOf(words[0]);
    if (builtin !== null) return builtin.body(this, words);
    if (OWN.includes(words[0])) return commandOf(words[0])!.run(words);
    const job = new Job(words.join(" "));
    const code = startProgram(this, new Node(SIMPLE), words, new Plan(), job);
    return code != 0 ? code : this.jobs.waitFor(job, this);
  }

  /** Within a copy of the shell: it is part of a job, or only of what the shell itself does. */
  becomeChild(job: Job | null): void {
    if (this.isInteractive) {
      if (job !== null) {
        setpgid(0, job.group);
        if (job.group == 0 && job.isForeground) takeTerminal();
      }
      heedTerminal();
    }
    this.isInteractive = false;
    out.endsOnError = true;
    this.exitTrap = "";
    this.traps.reset();
    this.jobs = new Jobs();
    this.leaving = GO_ON;
  }

  private pipeline(node: Node): i32 {
    const stopwatch = node.isTimed ? new Stopwatch() : null;
    if (node.isNegated) this.conditions++;
    let code = node.parts.length == 1 ? this.run(node.parts[0]) : this.jobs.waitFor(startPipeline(this, node, true), this);
    if (node.isNegated) {
      this.conditions--;
      code = code == 0 ? 1 : 0;
    } else if (node.parts.length > 1) this.checked(code);
    if (stopwatch !== null) stopwatch.report();
    return code;
  }

  private runInBackground(node: Node): i32 {
    node.isBackground = false;
    let job = new Job(node.text, false);
    if (node.kind == PIPELINE && !node.isNegated && !node.isTimed && node.parts.length > 1) job = startPipeline(this, node, false);
    else {
      const plan = new Plan();
      job.code = startPart(this, node, plan, job, -1);
      plan.close();
    }
    node.isBackground = true;
    if (job.pids.length == 0) return job.code;
    this.state.lastBackground = job.pids[job.pids.length - 1];
    this.jobs.add(job);
    if (this.isInteractive) warn("[" + job.number.toString() + "] " + this.state.lastBackground.toString());
    return 0;
  }

}

/** The one of this process. */
let shell: Interpreter | null = null;

export function makeShell(state: State): Interpreter {
  shell = new Interpreter(state);
  return shell!;
}

function substitute(script: string): string {
  return outputOf(shell!, script);
}

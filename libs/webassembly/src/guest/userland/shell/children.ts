// What the shell has other processes do: programs, parts of pipelines, subshells, command substitution.
import { setpgid } from "dvos/calls";
import { EINTR, ENOENT, errno, reason } from "dvos/errors";
import { close } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { findProgram, FOREGROUND, fork, nodeIndex, onNode, OWN_GROUP, Pipe, spawn, wait } from "dvos/processes";
import { joined } from "dvos/text";
import { builtinOf } from "./builtin";
import { giveTerminal } from "./foreground";
import { Interpreter, isOwn } from "./interpreter";
import { Job } from "./jobs";
import { Parser } from "./parser";
import { PIPEFAIL } from "./state";
import { Plan } from "./streams";
import { Node, SIMPLE } from "./syntax";

/** Where the command's own errors would go. */
function complainBy(plan: Plan, shell: Interpreter, message: string): void {
  plan.enter();
  shell.complain(message);
  plan.leave();
}

/** Starts a program as part of the job. @returns 0, or the exit code when there is none */
export function startProgram(shell: Interpreter, node: Node, words: string[], plan: Plan, job: Job): i32 {
  let flags = shell.isInteractive ? (job.group == 0 ? OWN_GROUP : 0) | (job.isForeground ? FOREGROUND : 0) : 0;
  if (words[0] == "on") {
    const index = words.length > 2 ? nodeIndex(words[1]) : -1;
    if (index < 0) {
      shell.complain("on: " + (words.length > 2 ? "the DRVM has no node " + words[1] + "; nodes lists them" : "usage: on NODE COMMAND"));
      return 2;
    }
    flags |= onNode(index);
    words = words.slice(2);
  }
  const name = words[0];
  shell.state.enterFor(node.assignments);
  const isAssigned = shell.assign(node);
  const variables = shell.state.environment();
  const path = findProgram(name, shell.state.get("PATH"));
  shell.state.leave();
  if (!isAssigned) return 2;
  if (path === null) {
    complainBy(plan, shell, name + ": " + (name.includes("/") ? reason() : "not found"));
    return 127;
  }
  const pid = spawn(path, words, variables, plan.forProgram(), flags);
  if (pid < 0) {
    const isMissing = errno == ENOENT;
    complainBy(plan, shell, name + ": " + (isMissing ? "the interpreter in its #! line is not there; the shell is /bin/sh" : reason()));
    return isMissing ? 127 : 126;
  }
  joinJob(shell, job, pid);
  return 0;
}

function joinJob(shell: Interpreter, job: Job, pid: i32): void {
  if (shell.isInteractive) {
    if (job.group == 0) job.group = pid;
    setpgid(pid, job.group);
  }
  job.add(pid);
}

/** Whether it is a program's, so that no copy of the shell is needed. */
function isProgram(shell: Interpreter, words: string[]): bool {
  if (words.length == 0) return false;
  const name = words[0];
  return !shell.state.functions.has(name) && builtinOf(name) === null && !isOwn(name);
}

/** Whether expanding its words may assign a variable or fail, which must stay within a subshell. */
function mayAffectShell(shell: Interpreter, node: Node): bool {
  for (let i = 0; i < node.words.length; i++) {
    const word = node.words[i];
    if (shell.state.has("u") && word.includes("$")) return true;
    if (!word.includes("${") && !word.includes("$((")) continue;
    if (word.includes("=") || word.includes("?") || word.includes("++") || word.includes("--")) return true;
  }
  return false;
}

/** Command substitutions among them read the part's input. */
function wordsOfPart(shell: Interpreter, node: Node, input: i32): string[] | null {
  const plan = new Plan();
  if (input != 0 && node.words.some((word) => word.includes("$(") || word.includes("`"))) plan.add(0, input);
  plan.enter();
  const words = shell.wordsOf(node);
  plan.leave();
  return words;
}

/** Starts a part of a pipeline, or what runs in the background, with descriptors as in `plan`. */
export function startPart(shell: Interpreter, node: Node, plan: Plan, job: Job, unneeded: i32): i32 {
  if (!job.isForeground && !shell.isInteractive && plan.lookUp(0) == 0) plan.readNothing();
  let words: string[] | null = null;
  if (node.kind == SIMPLE && isProgram(shell, node.words) && !mayAffectShell(shell, node)) {
    shell.line = node.line;
    words = wordsOfPart(shell, node, plan.lookUp(0));
    if (words === null) return shell.state.code;
    if (isProgram(shell, words)) {
      shell.trace(words);
      if (!plan.read(node.redirections, shell.expansion())) return shell.refuse(plan);
      return startProgram(shell, node, words, plan, job);
    }
  }
  const pid = fork();
  if (pid < 0) {
    shell.complain("cannot fork: " + reason());
    return 126;
  }
  if (pid == 0) {
    shell.becomeChild(job);
    if (unneeded >= 0) close(unneeded);
    plan.enter();
    plan.stay();
    // Words are expanded once: a substitution may do more than print.
    shell.exit(words === null ? shell.run(node) : shell.runExpanded(node, words));
  }
  joinJob(shell, job, pid);
  // The child takes the terminal itself, but perhaps only after the next part has begun.
  if (job.group == pid && job.isForeground) giveTerminal(pid);
  return 0;
}

export function startPipeline(shell: Interpreter, node: Node, isForeground: bool): Job {
  const job = new Job(node.text, isForeground);
  if (shell.state.has(PIPEFAIL)) job.codes = new Map();
  let input = -1;
  for (let i = 0; i < node.parts.length; i++) {
    const isLast = i == node.parts.length - 1;
    const pipe = new Pipe();
    const plan = new Plan();
    if (input >= 0) plan.add(0, input);
    if (!isLast) {
      if (!pipe.open()) {
        job.code = shell.complainAndFail("cannot make a pipe: " + reason());
        break;
      }
      plan.add(1, pipe.writer);
    }
    job.code = startPart(shell, node.parts[i], plan, job, pipe.reader);
    job.lastPid = job.code == 0 ? job.pids[job.pids.length - 1] : 0;
    if (job.codes !== null) job.codes!.set(job.lastPid, job.code);
    plan.close();
    if (input >= 0) close(input);
    if (!isLast) close(pipe.writer);
    input = pipe.reader;
  }
  return job;
}

export function runSubshell(shell: Interpreter, node: Node): i32 {
  const job = new Job(node.text);
  const inner = node.parts[0];
  const pid = fork();
  if (pid == 0) {
    shell.becomeChild(job);
    shell.exit(shell.run(inner));
  }
  if (pid < 0) return shell.complainAndFail("cannot fork: " + reason());
  joinJob(shell, job, pid);
  return shell.jobs.waitFor(job, shell);
}

/** Such a command needs no process of its own; and `jobs` would find no jobs in one. */
function onlyPrints(shell: Interpreter, node: Node): bool {
  if (node.kind != SIMPLE || node.redirections.length + node.assignments.length > 0 || node.words.length == 0) return false;
  const name = node.words[0];
  return (isOwn(name) || name == "jobs") && !mayAffectShell(shell, node) && !shell.state.functions.has(name);
}

/** What the script prints. */
export function outputOf(shell: Interpreter, script: string): string {
  const parser = new Parser(script);
  parser.aliases = shell.state.aliases;
  const first = parser.nextLine();
  if (first !== null && first.parts.length == 1 && parser.nextLine() === null && parser.error == "") {
    const only = first.parts[0];
    if (onlyPrints(shell, only)) {
      const words = shell.wordsOf(only);
      if (words === null) return "";
      out.startCapture();
      shell.substitutedCode = shell.runWords(words);
      return out.endCapture();
    }
  }
  const pipe = new Pipe();
  if (!pipe.open()) {
    shell.complainAndFail("cannot make a pipe: " + reason());
    return "";
  }
  const pid = fork();
  if (pid == 0) {
    shell.becomeChild(null);
    close(pipe.reader);
    const plan = new Plan();
    plan.add(1, pipe.writer);
    plan.enter();
    plan.stay();
    close(pipe.writer);
    shell.exit(shell.runText(script));
  }
  if (pid < 0) shell.complainAndFail("cannot fork: " + reason());
  close(pipe.writer);
  const lines: string[] = [];
  const input = new Input(pipe.reader);
  input.outlastsSignals = true;
  for (let line = input.line(); line !== null; line = input.line()) lines.push(line);
  close(pipe.reader);
  let ending = pid > 0 ? wait(pid) : null;
  while (pid > 0 && ending === null && errno == EINTR) ending = wait(pid);
  shell.substitutedCode = ending === null ? 126 : ending.code;
  return joined(lines, "\n");
}

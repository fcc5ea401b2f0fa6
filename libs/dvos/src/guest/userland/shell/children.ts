// What the shell has other processes do: programs, parts of pipelines, subshells, command substitution.
import { setpgid } from "dvos/calls";
import { ENOENT, ENOEXEC, errno, reason } from "dvos/errors";
import { close } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { findProgram, FOREGROUND, fork, nodeIndex, onNode, OWN_GROUP, Pipe, spawn, wait } from "dvos/processes";
import { commandOf } from "../registry";
import { builtinOf } from "./builtin";
import { giveTerminal } from "./foreground";
import { Interpreter, isOwn } from "./interpreter";
import { Job } from "./jobs";
import { Parser } from "./parser";
import { Plan } from "./streams";
import { Node, SIMPLE } from "./syntax";

function scriptWords(path: string, words: string[]): string[] {
  const all: string[] = ["sh", path];
  return all.concat(words.slice(1));
}

/** Variables for a program, with the assignments before its name. */
function environmentFor(shell: Interpreter, node: Node): string[] {
  const all = shell.state.environment();
  for (let i = 0; i < node.assignments.length; i++) {
    const text = node.assignments[i];
    const start = text.substring(0, text.indexOf("=") + 1);
    for (let k = all.length - 1; k >= 0; k--) if (all[k].startsWith(start)) all.splice(k, 1);
    all.push(start + shell.expansion().single(text.substring(start.length)));
  }
  return all;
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
  const path = findProgram(name, shell.state.get("PATH"));
  if (path === null) {
    shell.complain(name + ": " + (name.includes("/") ? reason() : "not found"));
    return 127;
  }
  const variables = environmentFor(shell, node);
  let pid = spawn(path, words, variables, plan.forProgram(), flags);
  if (pid < 0 && errno == ENOEXEC) {
    // A script: a shell of its own reads it.
    const reader = findProgram("sh", "/bin");
    if (reader !== null) pid = spawn(reader, scriptWords(path, words), variables, plan.forProgram(), flags);
  }
  if (pid < 0) {
    shell.complain(name + ": " + reason());
    return errno == ENOENT ? 127 : 126;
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
function isProgram(shell: Interpreter, node: Node, words: string[]): bool {
  if (node.kind != SIMPLE || words.length == 0) return false;
  const name = words[0];
  return !shell.state.functions.has(name) && builtinOf(name) === null && !isOwn(name);
}

/** Starts a part of a pipeline, or what runs in the background, with descriptors as in `plan`. */
export function startPart(shell: Interpreter, node: Node, plan: Plan, job: Job, unneeded: i32): i32 {
  if (node.kind == SIMPLE && !node.isBackground) {
    shell.line = node.line;
    const words = shell.wordsOf(node);
    if (words === null) return shell.state.code;
    if (isProgram(shell, node, words)) {
      shell.trace(words);
      if (!plan.read(node.redirections, shell.expansion(), false)) return shell.refuse(plan);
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
    node.isBackground = false;
    shell.exit(shell.run(node));
  }
  joinJob(shell, job, pid);
  // The child takes the terminal itself, but perhaps only after the next part has begun.
  if (job.group == pid && job.isForeground) giveTerminal(pid);
  return 0;
}

export function startPipeline(shell: Interpreter, node: Node, isForeground: bool): Job {
  const job = new Job(node.text, isForeground);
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

/** What the script prints. */
export function outputOf(shell: Interpreter, script: string): string {
  const parser = new Parser(script);
  parser.aliases = shell.state.aliases;
  const first = parser.nextLine();
  if (first !== null && first.parts.length == 1 && parser.nextLine() === null && parser.error == "") {
    const only = first.parts[0];
    // What only prints needs no process of its own.
    if (only.kind == SIMPLE && only.redirections.length == 0 && only.assignments.length == 0 && only.words.length > 0 && isOwn(only.words[0]) && !shell.state.functions.has(only.words[0])) {
      const words = shell.wordsOf(only);
      if (words === null) return "";
      out.startCapture();
      shell.substitutedCode = commandOf(words[0])!.run(words);
      shell.state.code = shell.substitutedCode;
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
  close(pipe.writer);
  let output = "";
  const input = new Input(pipe.reader);
  for (let line = input.line(); line !== null; line = input.line()) output += input.isWhole ? line + "\n" : line;
  close(pipe.reader);
  const ending = pid > 0 ? wait(pid) : null;
  shell.substitutedCode = ending === null ? 126 : ending.code;
  shell.state.code = shell.substitutedCode;
  return output;
}

// A session at a terminal: prompt, history, jobs.
import { getpgid, getpid, nodeName, setpgid } from "dvos/calls";
import { APPEND, close, CREATE, open, READ, REPLACE, WRITE } from "dvos/files";
import { out, warn, writeAll } from "dvos/output";
import { ALSO_STOPPED } from "dvos/processes";
import { toBytes } from "dvos/text";
import { Completion } from "./completion";
import { takeTerminal } from "./foreground";
import { Interpreter } from "./interpreter";
import { LineEditor } from "./line-editor";
import { readAll } from "./builtins";
import { Parser } from "./parser";
import { ABORT, GO_ON } from "./state";
import { outliveTerminal, SIGINT } from "./traps";

const HISTORY_MOST: i32 = 1000;

class History {
  lines: string[] = [];

  constructor(private path: string) {
    const fd = path == "" ? -1 : open(path, READ);
    const lines: string[] = fd < 0 ? [] : readAll(fd).split("\n");
    for (let i = 0; i < lines.length; i++) if (lines[i] != "") this.lines.push(lines[i]);
    if (this.lines.length > HISTORY_MOST) this.shorten();
  }

  private shorten(): void {
    this.lines = this.lines.slice(this.lines.length - HISTORY_MOST / 2);
    this.write(this.lines.join("\n"), REPLACE);
  }

  /** As far as there is room: on a full disk the shell is needed most. */
  private write(text: string, mode: i32): void {
    const fd = this.path == "" ? -1 : open(this.path, mode);
    if (fd < 0) return;
    const bytes = toBytes(text + "\n");
    writeAll(fd, changetype<usize>(bytes), bytes.length - 1);
    close(fd);
  }

  /** Written at once, so that it outlives the shell however that ends. */
  add(text: string): void {
    const line = text.trimEnd().replaceAll("\n", "; ");
    if (line == "" || line.startsWith(" ") || (this.lines.length > 0 && this.lines[this.lines.length - 1] == line)) return;
    this.lines.push(line);
    this.write(line, WRITE | CREATE | APPEND);
  }
}

/** \u user, \h node, \w directory, \W its last part, \$, \n, \e. */
function promptOf(shell: Interpreter, name: string, otherwise: string): string {
  const state = shell.state;
  const pattern = state.text(name, otherwise);
  const home = state.text("HOME");
  const directory = state.text("PWD", "/");
  const short = home != "" && home != "/" && (directory == home || directory.startsWith(home + "/")) ? "~" + directory.substring(home.length) : directory;
  let prompt = "";
  for (let i = 0; i < pattern.length; i++) {
    if (pattern.charAt(i) != "\\" || i + 1 == pattern.length) {
      prompt += pattern.charAt(i);
      continue;
    }
    const letter = pattern.charAt(++i);
    if (letter == "u") prompt += state.text("USER", "root");
    else if (letter == "h") prompt += nodeName();
    else if (letter == "w") prompt += short;
    else if (letter == "W") prompt += short.substring(short.lastIndexOf("/") + 1);
    else if (letter == "$") prompt += "$";
    else if (letter == "n") prompt += "\n";
    else if (letter == "e") prompt += "\x1b";
    else if (letter != "[" && letter != "]") prompt += letter;
  }
  return prompt;
}

function runFile(shell: Interpreter, path: string): void {
  const fd = open(path, READ);
  if (fd >= 0) shell.runText(readAll(fd), path);
}

export function runSession(shell: Interpreter, isLogin: bool): i32 {
  const state = shell.state;
  shell.isInteractive = true;
  shell.jobs.changes = ALSO_STOPPED;
  // A group of its own, which the terminal is given to between two commands.
  if (getpgid(0) != getpid()) setpgid(0, 0);
  outliveTerminal();
  takeTerminal();
  const home = state.text("HOME");
  if (isLogin) {
    runFile(shell, "/etc/profile");
    if (home != "") runFile(shell, home + "/.profile");
  }
  shell.leaving = GO_ON;
  const history = new History(home == "" ? "" : home + "/.sh_history");
  shell.history = history.lines;
  const editor = new LineEditor(history.lines, new Completion(state));
  let text = "";
  for (;;) {
    shell.jobs.report();
    const prompt = text == "" ? promptOf(shell, "PS1", "\\e[1;32m\\u@\\h\\e[0m:\\e[1;34m\\w\\e[0m\\$ ") : promptOf(shell, "PS2", "> ");
    const line = editor.read(prompt);
    if (line === null) {
      if (text != "") warn("sh: unexpected end of file");
      break;
    }
    if (editor.isInterrupted) {
      text = "";
      state.code = 128 + SIGINT;
      continue;
    }
    text += line + "\n";
    const parser = new Parser(text);
    parser.aliases = state.aliases;
    while (parser.nextLine() !== null) {}
    if (parser.isIncomplete) continue;
    history.add(text);
    out.endsOnError = false;
    shell.runText(text);
    out.flush();
    out.endsOnError = true;
    out.error = 0;
    if (shell.leaving == ABORT) warn("");
    shell.leaving = GO_ON;
    text = "";
  }
  return state.code;
}

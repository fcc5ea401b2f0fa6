// sh: the shell.
import { Command, failWith, Given } from "dvos/command";
import { getpid, getppid } from "dvos/calls";
import { environment } from "dvos/environment";
import { reason } from "dvos/errors";
import { open, READ } from "dvos/files";
import { Input } from "dvos/input";
import { echoes, isTerminal } from "dvos/terminal";
import { STDERR, STDIN } from "dvos/wasi";
import { readAll } from "./builtins";
import { Interpreter, makeShell } from "./interpreter";
import { Parser } from "./parser";
import { runSession } from "./session";
import { State } from "./state";
import { adoptStreams } from "./streams";

/** From standard input, line by line: what follows may be read by the commands themselves. */
function runLines(shell: Interpreter): i32 {
  const input = new Input(STDIN, 1);
  let text = "";
  let code = 0;
  for (let line = input.line(); line !== null; line = input.line()) {
    text += line + "\n";
    const parser = new Parser(text);
    parser.aliases = shell.state.aliases;
    while (parser.nextLine() !== null) {}
    if (parser.isIncomplete) continue;
    code = shell.runText(text);
    text = "";
  }
  return text == "" ? code : shell.runText(text);
}

export const sh = new Command("sh", "[-aCefilnux] [-o OPTION] [-c COMMAND | FILE] [WORD...]", "runs commands, from the terminal, a script or its argument", "", (given: Given): i32 => {
  const words = given.operands;
  const state = new State(environment());
  const letters = state.takeOptions(words, "cils");
  if (letters === null) return failWith(state.error, 2);
  if (words.length > 0 && words[0] == "--") words.shift();
  state.pid = getpid();
  state.set("IFS", " \t\n");
  state.set("OPTIND", "1");
  state.set("PPID", getppid().toString());
  if (state.get("PATH") === null) state.set("PATH", "/bin");
  if (state.get("PWD") === null) state.set("PWD", "/");
  state.mark("PWD", true, false);
  const shell = makeShell(state);
  adoptStreams();
  if (letters.includes("c")) {
    if (words.length == 0) return failWith("-c requires an argument", 2);
    const text = words.shift();
    if (words.length > 0) state.name = words.shift();
    state.arguments = words;
    shell.exit(shell.runText(text));
  }
  if (words.length > 0 && !letters.includes("s")) {
    state.name = words.shift();
    state.arguments = words;
    const fd = open(state.name, READ);
    if (fd < 0) return failWith("cannot open " + state.name + ": " + reason(), 127);
    shell.exit(shell.runText(readAll(fd)));
  }
  state.arguments = words;
  const isSession = letters.includes("i") || (isTerminal(STDERR) && echoes(STDIN));
  shell.exit(isSession ? runSession(shell, letters.includes("l")) : runLines(shell));
  return 0;
}, `
Quotes, $NAME, \${NAME:-WORD} and its like, $(( )), $(COMMAND), * ? [ ], | && || ; &, < > >> 2>&1 <<END,
if while until for case, functions, and the builtins that help lists. \`on NODE COMMAND\` runs a command on
that node: cat data | on node2 sort | on node3 uniq -c
-c COMMAND  runs it   -e  ends at the first failure   -u  unset variables are errors   -x  prints commands
-n  only checks the syntax   -C  > replaces no file   -o pipefail  a pipeline fails when any part does
`).raw();

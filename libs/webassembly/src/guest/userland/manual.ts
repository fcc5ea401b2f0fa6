// help, man: the manual, made of the same lines as --help.
import { Command, failWith, Given, sentence } from "dvos/command";
import { out } from "dvos/output";
import { commands, commandOf } from "./registry";
import { Builtin, builtinOf, builtins } from "./shell/builtin";

export const help = new Command("help", "[COMMAND]", "lists the commands, or explains one", "", (given: Given): i32 => {
  if (given.operands.length > 0) return explain(given.operands[0]);
  for (let i = 0; i < commands.length; i++) out.line(commands[i].name.padEnd(10) + " " + commands[i].summary);
  out.line("\nWithin the shell:");
  for (let i = 0; i < builtins.length; i++) {
    if (commandOf(builtins[i].name) === null) out.line(builtins[i].name.padEnd(10) + " " + builtins[i].summary);
  }
  out.line("\nCOMMAND --help tells the options of each, man COMMAND all there is to say.");
  return 0;
});

function explain(name: string): i32 {
  const command = commandOf(name);
  if (command !== null) {
    command.help();
    return 0;
  }
  const builtin = builtinOf(name);
  if (builtin !== null) {
    putBuiltin(builtin);
    return 0;
  }
  return failWith("there is no command '" + name + "'");
}

function putBuiltin(builtin: Builtin): void {
  out.line("Usage: " + builtin.name + (builtin.usage == "" ? "" : " " + builtin.usage));
  out.line(sentence(builtin.summary) + " It is part of the shell.");
}

function indented(text: string): string {
  return "    " + text.trim().replaceAll("\n", "\n    ");
}

function putManual(command: Command): void {
  out.line("NAME\n    " + command.name + " - " + command.summary);
  out.line("\nUSE\n    " + command.name + " " + command.usage);
  const lines = command.optionLines();
  if (lines.length > 0) out.line("\nOPTIONS");
  for (let i = 0; i < lines.length; i++) {
    const gap = lines[i].indexOf("  ");
    out.line("    " + lines[i].substring(0, gap) + "\n        " + sentence(lines[i].substring(gap).trim()));
  }
  if (command.details != "") out.line("\nMORE\n" + indented(command.details));
}

export const man = new Command("man", "[-k] COMMAND...", "prints the manual of a command", `
  -k, --apropos  the commands whose summary has the word
`, (given: Given): i32 => {
  if (given.operands.length == 0) return failWith("what manual page do you want? help lists them");
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const name = given.operands[i];
    if (given.has("k")) {
      for (let k = 0; k < commands.length; k++) {
        const line = commands[k].name + " - " + commands[k].summary;
        if (line.includes(name)) out.line(line);
      }
      continue;
    }
    const command = commandOf(name);
    const builtin = builtinOf(name);
    if (command !== null) putManual(command);
    else if (builtin !== null) putBuiltin(builtin);
    else code = failWith("no manual entry for " + name, 16);
  }
  return code;
});

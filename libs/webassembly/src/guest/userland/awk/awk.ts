// awk: programs over lines and their fields.
import { Command, complainOf, Given, missingOperand, misused } from "dvos/command";
import { READ, open } from "dvos/files";
import { readAll } from "../shell/builtins";
import { STDIN } from "dvos/wasi";
import { Machine } from "./machine";
import { parse } from "./parser";
import { FS } from "./syntax";
import { ofText } from "./value";
import { unescaped } from "./lexer";

export const awk = new Command("awk", "[-F SEPARATOR] [-v NAME=VALUE] [-f FILE | PROGRAM] [FILE...]", "runs a program over the lines of files and their fields", `
  -F, --field-separator SEPARATOR  what parts the fields: a character or a regular expression instead of blanks
  -v, --assign NAME=VALUE  gives a variable a value before the program begins
  -f, --file FILE  reads the program from FILE
`, (given: Given): i32 => {
  const files = given.all("f");
  if (files.length == 0 && given.operands.length == 0) return missingOperand();
  let text = files.length == 0 ? given.operands.shift() : "";
  for (let i = 0; i < files.length; i++) {
    const fd = files[i] == "-" ? STDIN : open(files[i], READ);
    if (fd < 0) {
      complainOf(files[i]);
      return 2;
    }
    text += readAll(fd) + "\n";
  }
  const machine = new Machine(parse(text), given.operands);
  const separator = given.value("F");
  if (separator !== null) machine.setGlobal(FS, ofText(unescaped(separator)));
  const assigned = given.all("v");
  for (let i = 0; i < assigned.length; i++) {
    if (!machine.assignText(assigned[i])) return misused("-v needs NAME=VALUE, not '" + assigned[i] + "'");
  }
  return machine.run();
}, `
A PROGRAM is a list of PATTERN { ACTION }: awk -F, '$3 > 10 { sum += $3 } END { print sum }' data.csv
The language is that of POSIX, with functions, arrays, getline, and pipes to and from commands. Operands of the form NAME=VALUE are assigned when
their turn comes. RS is one character, a regular expression (the input is then read whole), or empty for paragraphs.
`).misusedAs(2);

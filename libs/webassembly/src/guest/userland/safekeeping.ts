// sha256sum, sync: whether files are whole, and whether they are on the disk.
import { Command, complain, complainOf, failWith, Given } from "dvos/command";
import * as dvos from "dvos/calls";
import { fromStatus, reason, succeeded } from "dvos/errors";
import { close, open, READ } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { Sha256 } from "dvos/sha256";
import { fd_sync } from "dvos/wasi";
import { closeInput, Inputs, openInput, orStandardInput } from "./inputs";

const DIGITS: i32 = 64;

function digestOf(input: Input): string {
  const digest = new Sha256();
  while (input.fill()) {
    digest.add(input.pointer, input.size);
    input.take(input.size);
  }
  return digest.end();
}

/** Compares files with a list that sha256sum has printed. */
function check(list: Input, name: string, isQuiet: bool): i32 {
  let wrong = 0;
  let lines = 0;
  let malformed = 0;
  for (let line = list.line(); line !== null; line = list.line()) {
    if (line.length < DIGITS + 3 || line.charCodeAt(DIGITS) != 0x20) {
      if (line != "" && !line.startsWith("#")) malformed++;
      continue;
    }
    lines++;
    const file = line.substring(DIGITS + 2);
    const input = openInput(file);
    const isSame = input !== null && digestOf(input) == line.substring(0, DIGITS).toLowerCase();
    const isRead = input !== null && closeInput(input, file) == 0;
    if (isSame && isRead) {
      if (!isQuiet) out.line(file + ": OK");
      continue;
    }
    wrong++;
    out.line(file + (isRead ? ": FAILED" : ": FAILED open or read"));
  }
  if (lines > 0 && malformed > 0) complain("WARNING: improperly formatted lines: " + malformed.toString());
  if (lines == 0) complain(name + ": no list of digests");
  else if (wrong > 0) complain("WARNING: " + wrong.toString() + " of " + lines.toString() + " files are not as listed");
  return wrong > 0 || lines == 0 ? 1 : 0;
}

export const sha256sum = new Command("sha256sum", "[-c] [FILE...]", "prints the SHA-256 digests of files, or checks them", `
  -c, --check  reads what it has printed before from FILE, and tells which files are still so
  --quiet  with -c: tells only which are not
`, (given: Given): i32 => {
  const inputs = new Inputs(orStandardInput(given.operands));
  let code = 0;
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    if (given.has("c")) code |= check(input, inputs.name, given.has("quiet"));
    else out.line(digestOf(input) + "  " + inputs.name);
  }
  return code | inputs.code;
});

export const sync = new Command("sync", "[FILE...]", "waits until files are on the disk", "", (given: Given): i32 => {
  if (given.operands.length == 0) {
    if (fromStatus(dvos.sync()) >= 0) return 0;
    return failWith("not everything could be written: " + reason());
  }
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const fd = open(given.operands[i], READ);
    if (fd < 0 || !succeeded(fd_sync(fd))) code = complainOf(given.operands[i]);
    if (fd >= 0) close(fd);
  }
  return code;
}, `
Without FILE, of all files of the DRVM. What is on the disk survives a power failure; where the DRVM keeps its files on several nodes, it is then on all of them.
`);

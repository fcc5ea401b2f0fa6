// cp, mv, rm, mkdir, rmdir, ln, touch: what changes the tree of files.
import { Command, complain, failWith, Given, missingOperand, misused, self } from "dvos/command";
import { EEXIST, EISDIR, ENOENT, errno, EXDEV, reason } from "dvos/errors";
import {
  changeMode, changeOwner, close, currentUmask, CREATE, DIRECTORY, isDirectory, LINK, link, list, makeDirectories, makeDirectory, open, ownershipOf, READ, readLink,
  removeDirectory, removeFile, removeTree, rename, REPLACE, setTimes, status, symbolicLink, WRITE,
} from "dvos/files";
import { Input } from "dvos/input";
import { out, Output, warn } from "dvos/output";
import { baseName, folderName, join } from "dvos/paths";
import { now, parseMoment } from "dvos/time";
import { STDIN } from "dvos/wasi";
import { HardLinks } from "./hard-links";
import { parseMode } from "./modes";
import { requiredZone } from "./zone";

/** Whether the person at the terminal says yes. */
function agrees(question: string): bool {
  warn(question);
  const answer = new Input(STDIN, 1).line();
  return answer !== null && (answer.startsWith("y") || answer.startsWith("Y") || answer.startsWith("s") || answer.startsWith("S"));
}

/** Whether `option`, -n or -i, keeps a file from being overwritten. */
function isKept(path: string, option: string): bool {
  return option == "n" || (option == "i" && !agrees(self + ": overwrite '" + path + "'?"));
}

/** Calls `act` for each source with where it goes: into the last operand, or onto it. */
function eachInto(given: Given, act: (from: string, to: string, given: Given) => i32): i32 {
  const into = given.value("t");
  const names = given.operands;
  if (names.length == 0) {
    return misused("missing file operand");
  }
  if (names.length == 1 && into === null) {
    return misused("missing destination file operand after '" + names[0] + "'");
  }
  const target = into !== null ? into : names.pop();
  const isInto = into !== null || (!given.has("T") && isDirectory(target));
  if (!isInto && names.length > 1) return failWith("target '" + target + "': " + (status(target) === null ? "No such file or directory" : "Not a directory"));
  let code = 0;
  const sources = new Map<string, string>();
  for (let i = 0; i < names.length; i++) {
    const name = baseName(names[i]);
    const to = isInto && name != ".." ? join(target, name) : target;
    if (sources.has(to) && sources.get(to) != names[i] && !isDirectory(to) && given.lastOf("in") == "") {
      code = failWith("will not overwrite just-created '" + to + "' with '" + names[i] + "'");
    } else if (act(names[i], to, given) == 0) sources.set(to, names[i]);
    else code = 1;
  }
  return code;
}

/** Whether `to` is the only name of the file that `from` leads to, so that replacing it would lose the file. */
function leadsTo(from: string, to: string): bool {
  const source = status(from);
  const target = status(to, false);
  return source !== null && target !== null && source.isSameAs(target) && target.links == 1;
}

/** A copy may be used as its source may, but for what the umask takes. */
function copyMode(from: string, to: string, added: i32 = 0): void {
  const source = ownershipOf(from);
  const target = ownershipOf(to);
  if (source === null || target === null) return;
  const mode = (source.mode & 0o777 & ~currentUmask()) | added;
  if (mode != target.mode) changeMode(to, mode);
}

/** As far as one may. */
export function copyOwnership(from: string, to: string): void {
  const source = ownershipOf(from);
  if (source === null) return;
  if (!changeOwner(to, source.uid, source.gid)) changeOwner(to, -1, source.gid);
  changeMode(to, source.mode);
}

function copyBytes(from: string, to: string, given: Given): i32 {
  const source = open(from, READ);
  if (source < 0) return failWith("cannot open '" + from + "' for reading: " + reason());
  const isNew = status(to) === null;
  let fd = open(to, REPLACE);
  if (fd < 0 && given.has("f") && removeFile(to)) fd = open(to, REPLACE);
  if (fd < 0) {
    complain("cannot create regular file '" + to + "': " + reason());
    close(source);
    return 1;
  }
  // Before the bytes: nobody is to read what the source keeps from him.
  if (isNew) copyMode(from, to);
  const input = new Input(source, 65536);
  const output = new Output(fd);
  while (input.fill()) {
    output.bytes(input.pointer, input.size);
    input.take(input.size);
  }
  output.flush();
  close(source);
  close(fd);
  if (!input.hasFailed) return 0;
  return failWith("error reading '" + from + "': " + reason());
}

const copied = new HardLinks();

function copy(from: string, to: string, given: Given): i32 {
  const isDeep = given.has("r") || given.has("R") || given.has("a");
  const found = status(from, !isDeep);
  if (found === null) return failWith("cannot stat '" + from + "': " + reason());
  const there = status(to);
  if (there !== null && (there.isSameAs(found) || leadsTo(from, to))) return failWith("'" + from + "' and '" + to + "' are the same file");
  let code = 0;
  if (found.isDirectory) {
    if (!isDeep) return failWith("-r not specified; omitting directory '" + from + "'");
    if (there === null ? !makeDirectory(to) : !there.isDirectory) {
      return failWith(there === null ? "cannot create directory '" + to + "': " + reason() : "cannot overwrite non-directory '" + to + "' with directory '" + from + "'");
    }
    // It has yet to be filled.
    if (there === null) copyMode(from, to, 0o700);
    if (there === null && given.has("v")) out.line("'" + from + "' -> '" + to + "'");
    const made = status(to)!;
    const entries = list(from);
    if (entries === null) return failWith("cannot access '" + from + "': " + reason());
    for (let i = 0; i < entries.length; i++) {
      const path = join(from, entries[i].name);
      const inner = status(path, false);
      // A directory copied into itself would never end.
      if (inner !== null && inner.isSameAs(made)) {
        code = failWith("cannot copy a directory, '" + from + "', into itself, '" + to + "'");
      } else code |= copy(path, join(to, entries[i].name), given);
    }
  } else if (found.kind == LINK) {
    const target = readLink(from);
    if (status(to, false) !== null) {
      if (isKept(to, given.lastOf("in"))) return 0;
      removeFile(to);
    }
    if (target === null || !symbolicLink(target, to)) return failWith("cannot create symbolic link '" + to + "': " + reason());
  } else {
    if (there !== null && there.isDirectory) return failWith("cannot overwrite directory '" + to + "' with non-directory");
    if (there !== null && isKept(to, given.lastOf("in"))) return 0;
    const first = given.has("a") ? copied.earlierName(found, to) : null;
    if (first === null || !link(first, to)) code = copyBytes(from, to, given);
  }
  if (found.isDirectory && there === null) copyMode(from, to);
  if (given.has("v") && !found.isDirectory) out.line("'" + from + "' -> '" + to + "'");
  if (code == 0 && (given.has("p") || given.has("a")) && found.kind != LINK) {
    copyOwnership(from, to);
    setTimes(to, found.accessed, found.modified);
  }
  return code;
}

export const cp = new Command("cp", "[-afinprv] SOURCE... TARGET", "copies files", `
  -r, --recursive  copies directories with all that is in them
  -R  the same
  -a, --archive  the same as -r and -p
  -f, --force  replaces a target that cannot be written
  -i, --interactive  asks before it overwrites
  -n, --no-clobber  never overwrites
  -p, --preserve  keeps times, modes and, as root, owners
  -t, --target-directory DIRECTORY  copies into DIRECTORY
  -T, --no-target-directory  TARGET is never a directory to copy into
  -v, --verbose  tells of each file
`, (given: Given): i32 => eachInto(given, copy));

export const mv = new Command("mv", "[-finv] SOURCE... TARGET", "moves or renames files", `
  -f, --force  never asks
  -i, --interactive  asks before it overwrites
  -n, --no-clobber  never overwrites
  -t, --target-directory DIRECTORY  moves into DIRECTORY
  -T, --no-target-directory  TARGET is never a directory to move into
  -v, --verbose  tells of each file
`, (given: Given): i32 => eachInto(given, (from: string, to: string, given: Given): i32 => {
  const found = status(from, false);
  if (found === null) return failWith("cannot stat '" + from + "': " + reason());
  const there = status(to, false);
  if (there !== null) {
    if (there.isSameAs(found) || leadsTo(from, to)) return failWith("'" + from + "' and '" + to + "' are the same file");
    if (there.isDirectory && !found.isDirectory) return failWith("cannot overwrite directory '" + to + "' with non-directory");
    if (isKept(to, given.lastOf("fin"))) return 0;
  }
  if (given.has("v")) out.line("renamed '" + from + "' -> '" + to + "'");
  if (rename(from, to)) return 0;
  if (errno != EXDEV) return failWith("cannot move '" + from + "' to '" + to + "': " + reason());
  // Between directories given one by one: a copy, and then the source goes.
  given.keys.push("a");
  given.values.push("");
  if (copy(from, to, given) != 0) return 1;
  return removeTree(from, failedToRemove) ? 0 : 1;
}));

function failedToRemove(path: string): void {
  complain("cannot remove '" + path + "': " + reason());
}

/** @returns false after a complaint */
function remove(path: string, isFolder: bool, given: Given): bool {
  const asks = given.lastOf("fi") == "i";
  if (isFolder && given.lastOf("rRd") == "") {
    complain("cannot remove '" + path + "': " + reason(EISDIR));
    return false;
  }
  const entries = isFolder && given.lastOf("rR") != "" ? list(path) : null;
  if (entries !== null && entries.length > 0) {
    if (asks && !agrees("rm: descend into directory '" + path + "'?")) return true;
    let isEmptied = true;
    for (let i = 0; i < entries.length; i++) if (!remove(join(path, entries[i].name), entries[i].kind == DIRECTORY, given)) isEmptied = false;
    if (!isEmptied) return false;
  }
  if (asks && !agrees("rm: remove '" + path + "'?")) return true;
  const isGone = isFolder ? removeDirectory(path) : removeFile(path);
  if (!isGone) failedToRemove(path);
  else if (given.has("v")) out.line("removed " + (isFolder ? "directory " : "") + "'" + path + "'");
  return isGone;
}

export const rm = new Command("rm", "[-dfirv] FILE...", "removes files", `
  -r, --recursive  removes directories with all that is in them
  -R  the same
  -f, --force  says nothing of files that are not there, and never asks
  -i  asks before each
  -d, --dir  removes empty directories, too
  -v, --verbose  tells of each file
`, (given: Given): i32 => {
  const isDeep = given.has("r") || given.has("R");
  if (given.operands.length == 0 && !given.has("f")) return missingOperand();
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const path = given.operands[i];
    const last = baseName(path);
    if (last == "." || last == "..") {
      code = failWith("refusing to remove '.' or '..' directory: skipping '" + path + "'");
      continue;
    }
    if (last == "/" && isDeep) {
      code = failWith("it is dangerous to operate recursively on '/'");
      continue;
    }
    const found = status(path, false);
    if (found === null) {
      if (given.has("f") && errno == ENOENT) continue;
      failedToRemove(path);
      code = 1;
      continue;
    }
    if (!remove(path, found.isDirectory, given)) code = 1;
  }
  return code;
});

export const mkdir = new Command("mkdir", "[-pv] [-m MODE] DIRECTORY...", "makes directories", `
  -m, --mode MODE  with this mode, as chmod takes it
  -p, --parents  also those above; one that is there already is no error
  -v, --verbose  tells of each
`, (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  const mode = parseMode(given.text("m", "777"), 0o777, true);
  if (mode < 0) return misused("invalid mode '" + given.text("m", "") + "'");
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const path = given.operands[i];
    if (given.has("p") && isDirectory(path)) continue;
    const missing = [path];
    while (given.has("v") && status(folderName(missing[0])) === null && folderName(missing[0]) != missing[0]) missing.unshift(folderName(missing[0]));
    if ((given.has("p") ? makeDirectories(path) : makeDirectory(path)) && (!given.has("m") || changeMode(path, mode))) {
      if (given.has("v")) missing.forEach((made) => out.line("mkdir: created directory '" + made + "'"));
      continue;
    }
    code = failWith("cannot create directory '" + path + "': " + reason());
  }
  return code;
});

export const rmdir = new Command("rmdir", "[-p] DIRECTORY...", "removes empty directories", `
  -p, --parents  also those above it that are empty then
`, (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    for (let path = given.operands[i]; path == given.operands[i] || (path != "." && path != "/"); path = folderName(path)) {
      if (!removeDirectory(path)) {
        code = failWith("failed to remove '" + path + "': " + reason());
        break;
      }
      if (!given.has("p")) break;
    }
  }
  return code;
});

export const ln = new Command("ln", "[-fsv] TARGET... [NAME]", "gives files further names", `
  -s, --symbolic  makes symbolic links
  -f, --force  replaces a name that is there
  -n, --no-dereference  NAME is a link itself, not the directory that it leads to
  -t, --target-directory DIRECTORY  makes the names in DIRECTORY
  -T, --no-target-directory  NAME is never a directory to make names in
  -v, --verbose  tells of each
`, (given: Given): i32 => {
  if (given.operands.length == 1 && !given.has("t")) given.operands.push(".");
  if (given.has("n") && given.operands.length == 2) {
    const there = status(given.operands[1], false);
    if (there !== null && there.kind == LINK) given.keys.push("T");
    if (given.keys.length > given.values.length) given.values.push("");
  }
  return eachInto(given, (from: string, to: string, given: Given): i32 => {
    if (given.has("f") && leadsTo(from, to)) return failWith("'" + from + "' and '" + to + "' are the same file");
    if (given.has("f") && (given.has("s") || status(from, false) !== null)) removeFile(to);
    if (given.has("s") ? symbolicLink(from, to) : link(from, to)) {
      if (given.has("v")) out.line("'" + to + (given.has("s") ? "' -> '" : "' => '") + from + "'");
      return 0;
    }
    if (!given.has("s") && errno != EEXIST) complain("failed to access '" + from + "': " + reason());
    else complain("failed to create " + (given.has("s") ? "symbolic" : "hard") + " link '" + to + "': " + reason());
    return 1;
  });
});

export const touch = new Command("touch", "[-acm] [-d TIME | -r FILE] FILE...", "makes empty files, or sets the times of files", `
  -c, --no-create  makes no file
  -a  only the time of the last reading
  -m  only the time of the last change
  -d, --date TIME  TIME instead of now, as date reads it
  -r, --reference FILE  the times of FILE
`, (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  let accessed = now();
  const told = given.value("d");
  const other = given.value("r");
  if (told !== null) {
    accessed = parseMoment(told, requiredZone());
    if (accessed < -1) return misused("times before 1970 are not supported");
    if (accessed == -1) return failWith("invalid date format '" + told + "'");
  }
  let modified = accessed;
  if (other !== null && told === null) {
    const found = status(other);
    if (found === null) return failWith("failed to get attributes of '" + other + "': " + reason());
    accessed = found.accessed;
    modified = found.modified;
  }
  if (given.has("a") && !given.has("m")) modified = -1;
  if (given.has("m") && !given.has("a")) accessed = -1;
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const path = given.operands[i];
    if (status(path) === null) {
      if (given.has("c")) continue;
      const fd = open(path, WRITE | CREATE);
      if (fd < 0) {
        code = failWith("cannot touch '" + path + "': " + reason());
        continue;
      }
      close(fd);
    }
    if (setTimes(path, accessed, modified)) continue;
    code = failWith("setting times of '" + path + "': " + reason());
  }
  return code;
});

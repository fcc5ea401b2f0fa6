// readlink, realpath, mktemp, stat: what there is about names of files.
import { Command, complainOf, failWith, Given, missingOperand, misused } from "dvos/command";
import { AccountFile } from "dvos/accounts";
import { EEXIST, ENOENT, errno, reason, succeeded } from "dvos/errors";
import { close, CREATE, DIRECTORY, EXCLUSIVE, LINK, makeDirectory, open, ownershipOf, readLink, REGULAR, status, WRITE } from "dvos/files";
import { umask } from "dvos/calls";
import { variable } from "dvos/environment";
import { out } from "dvos/output";
import { folderName, join, normalize } from "dvos/paths";
import { Regex } from "dvos/regex";
import { Moment, SECOND } from "dvos/time";
import { random_get } from "dvos/wasi";
import { modeText } from "./modes";
import { requiredZone } from "./zone";

const LINKS_MOST: i32 = 40;
const ELOOP: i32 = 32;

/** The path without links, `.` and `..`. Only its last part may be missing; null, with `errno`, when more is. */
export function resolved(path: string): string | null {
  if (path == "" && !succeeded(ENOENT)) return null;
  const parts = normalizeParts(path.startsWith("/") ? path : join(normalize("."), path));
  let real = "/";
  let links = 0;
  while (parts.length > 0) {
    const part = parts.shift();
    if (part == "..") {
      real = folderName(real);
      continue;
    }
    const next = join(real, part);
    const found = status(next, false);
    if (found === null && parts.length > 0) return null;
    const target = found !== null && found.kind == LINK ? readLink(next) : null;
    if (target === null) {
      real = next;
      continue;
    }
    if (++links > LINKS_MOST) {
      succeeded(ELOOP);
      return null;
    }
    if (target.startsWith("/")) real = "/";
    const inner = normalizeParts(target);
    for (let i = inner.length - 1; i >= 0; i--) parts.unshift(inner[i]);
  }
  return real;
}

function normalizeParts(path: string): string[] {
  return path.split("/").filter((part) => part != "" && part != ".");
}

export const readlink = new Command("readlink", "[-fn] LINK...", "tells where links lead", `
  -f, --canonicalize  the whole path to the end of all links
  -n, --no-newline  without an end of the line
`, (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const path = given.has("f") ? resolved(given.operands[i]) : readLink(given.operands[i]);
    if (path === null) code = 1;
    else if (given.has("n") && given.operands.length == 1) out.put(path);
    else out.line(path);
  }
  return code;
});

export const realpath = new Command("realpath", "PATH...", "prints paths without links and dots", "", (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const path = resolved(given.operands[i]);
    if (path === null) code = complainOf(given.operands[i]);
    else out.line(path);
  }
  return code;
});

const LETTERS: string = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const TRIES: i32 = 100;
const scratch: usize = memory.data(16);

/** The template with letters that nobody knows before in place of its last `count`. */
export function withRandom(template: string, count: i32): string {
  let name = template.substring(0, template.length - count);
  for (let i = 0; i < count; i++) {
    random_get(scratch, 1);
    name += LETTERS.charAt(load<u8>(scratch) % LETTERS.length);
  }
  return name;
}

export const mktemp = new Command("mktemp", "[-d] [-p DIRECTORY] [TEMPLATE]", "makes a file that nobody else has, and prints its name", `
  -d, --directory  a directory instead
  -p, --tmpdir DIRECTORY  where, instead of TMPDIR or /tmp
`, (given: Given): i32 => {
  const isNamed = given.operands.length > 0;
  let template = isNamed ? given.operands[0] : "tmp.XXXXXXXXXX";
  const told = variable("TMPDIR");
  if (!isNamed || given.has("p")) template = join(given.text("p", told === null || told == "" ? "/tmp" : told), template);
  let count = 0;
  while (count < template.length && template.charAt(template.length - 1 - count) == "X") count++;
  if (count < 3) return misused("too few X's in template '" + template + "'");
  umask(0o077);
  for (let i = 0; i < TRIES; i++) {
    const path = withRandom(template, count);
    const fd = given.has("d") ? (makeDirectory(path) ? 0 : -1) : open(path, WRITE | CREATE | EXCLUSIVE);
    if (fd > 0) close(fd);
    if (fd >= 0) {
      out.line(path);
      return 0;
    }
    if (errno != EEXIST) break;
  }
  return failWith("cannot create '" + template + "': " + reason());
}, `
The X's at the end of the TEMPLATE become letters that nobody knows before. Only its owner may use what it makes.
`).takingAtMost(1);

/** By the file types of WASI. */
const TYPE_NAMES: string[] = ["fifo", "block special file", "character special file", "directory", "regular file", "socket", "socket", "symbolic link"];

export const stat = new Command("stat", "[-L] [-c FORMAT] FILE...", "tells what is known of files", `
  -c, --format FORMAT  only that: %n name, %s size, %a mode, %A mode in letters, %U %G user and group, %u %g their numbers, %X %Y %Z and %x %y %z times, %i inode, %h links, %F kind
  -L, --dereference  of what links lead to
`, (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  if (!new Regex("^([^%]|%[%nsaAugUGXYZxyzihF])*%?$", true).matches(given.text("c", ""))) return misused("unsupported directive in '" + given.text("c", "") + "'");
  let code = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const line = described(given.operands[i], given.text("c", "%n: %F, %s bytes, %A (%a) %U:%G, inode %i, links %h, changed %y"), given.has("L"));
    if (line !== null) out.line(line);
    else code = failWith("cannot stat '" + given.operands[i] + "': " + reason());
  }
  return code;
});

function described(path: string, format: string, follows: bool): string | null {
  const about = status(path, follows);
  const owned = ownershipOf(path, follows);
  if (about === null || owned === null) return null;
  let text = "";
  for (let at = 0; at < format.length; at++) {
    const letter = format.charAt(at) == "%" && at + 1 < format.length ? format.charAt(++at) : "";
    const time = "xX".includes(letter) ? about.accessed : "zZ".includes(letter) ? about.changed : about.modified;
    if (letter == "") text += format.charAt(at);
    else if (letter == "n") text += path;
    else if (letter == "s") text += about.size.toString();
    else if (letter == "a") text += (owned.mode & 0o7777).toString(8);
    else if (letter == "A") text += modeText(about.kind, owned.mode);
    else if (letter == "u") text += owned.uid.toString();
    else if (letter == "g") text += owned.gid.toString();
    else if (letter == "U") text += new AccountFile("/etc/passwd").nameOf(owned.uid);
    else if (letter == "G") text += new AccountFile("/etc/group").nameOf(owned.gid);
    else if ("XYZ".includes(letter)) text += (time / SECOND).toString();
    else if ("xyz".includes(letter)) text += new Moment(time, requiredZone()).format("%Y-%m-%d %H:%M:%S.%N %z");
    else if (letter == "i") text += about.inode.toString();
    else if (letter == "h") text += about.links.toString();
    else if (letter == "F") text += about.kind == REGULAR && about.size == 0 ? "regular empty file" : TYPE_NAMES[about.kind];
    else text += "%";
  }
  return text;
}

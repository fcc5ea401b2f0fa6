// Modes of files in letters; chmod, chown, chgrp.
import { AccountFile } from "dvos/accounts";
import { Command, complainOf, failWith, Given, misused } from "dvos/command";
import { reason } from "dvos/errors";
import { changeMode, changeOwner, currentUmask, DIRECTORY, isDirectory, LINK, list, ownershipOf, status } from "dvos/files";
import { join } from "dvos/paths";
import { isDigit } from "dvos/text";

/** As `ls -l` begins. */
export function modeText(kind: i32, mode: i32): string {
  let text = kind == DIRECTORY ? "d" : kind == LINK ? "l" : kind == 2 ? "c" : kind == 1 ? "b" : kind == 0 ? "p" : "-";
  for (let bit = 8; bit >= 0; bit--) {
    const isSet = (mode & (1 << bit)) != 0;
    // The marks for user, group and others stand where their x is.
    const isMarked = bit % 3 == 0 && (mode & (0o1000 << (bit / 3))) != 0;
    if (isMarked) text += (isSet ? "tss" : "TSS").charAt(bit / 3);
    else text += isSet ? "xwr".charAt(bit % 3) : "-";
  }
  return text;
}

/** `755`, or `u+x,go-w` applied to what the file has; -1 when it is neither. `mask` limits `+x` and its like. */
export function parseMode(text: string, former: i32, isFolder: bool, mask: i32 = 0): i32 {
  if (isDigit(text.charCodeAt(0))) {
    let mode = 0;
    for (let i = 0; i < text.length; i++) {
      const digit = text.charCodeAt(i) - 48;
      if (digit < 0 || digit > 7) return -1;
      mode = mode * 8 + digit;
    }
    return mode > 0o7777 ? -1 : isFolder && text.length < 5 ? mode | (former & 0o6000) : mode;
  }
  let mode = former;
  const parts = text.split(",");
  for (let i = 0; i < parts.length; i++) {
    const part = parts[i];
    let at = 0;
    let who = 0;
    for (; at < part.length && "ugoa".includes(part.charAt(at)); at++) {
      const letter = part.charAt(at);
      who |= letter == "u" ? 0o4700 : letter == "g" ? 0o2070 : letter == "o" ? 0o1007 : 0o7777;
    }
    const allowed = who == 0 ? ~mask : who;
    if (who == 0) who = 0o7777;
    const operator = part.charAt(at++);
    if (operator != "+" && operator != "-" && operator != "=") return -1;
    let what = 0;
    for (; at < part.length; at++) {
      const letter = part.charAt(at);
      if (letter == "r") what |= 0o444;
      else if (letter == "w") what |= 0o222;
      else if (letter == "x" || (letter == "X" && (isFolder || (mode & 0o111) != 0))) what |= 0o111;
      else if (letter == "s") what |= 0o6000;
      else if (letter == "t") what |= 0o1000;
      else if (letter != "X") return -1;
    }
    // What a directory is marked with goes only when it is named.
    if (operator == "=") mode &= ~(isFolder ? who & 0o777 : who);
    mode = operator == "-" ? mode & ~(what & allowed) : mode | (what & allowed);
  }
  return mode;
}

function change(path: string, text: string, isDeep: bool): i32 {
  const former = ownershipOf(path);
  if (former === null) return failWith("cannot access '" + path + "': " + reason());
  const isFolder = isDirectory(path);
  if (!changeMode(path, parseMode(text, former.mode, isFolder, currentUmask()))) return failWith("changing permissions of '" + path + "': " + reason());
  let code = 0;
  const entries = isDeep && isFolder ? list(path) : null;
  if (isDeep && isFolder && entries === null) return complainOf(path);
  if (entries !== null) for (let i = 0; i < entries.length; i++) if (entries[i].kind != LINK) code |= change(join(path, entries[i].name), text, true);
  return code;
}

export const chmod = new Command("chmod", "MODE FILE...", "changes who may read, write and run files", "", (given: Given): i32 => {
  const words = given.operands;
  const isDeep = words.length > 0 && words[0] == "-R";
  if (isDeep) words.shift();
  if (words.length < 2) return misused("a mode and a file are needed");
  const mode = words.shift();
  if (parseMode(mode, 0, false) < 0) return misused("invalid mode: '" + mode + "'");
  let code = 0;
  for (let i = 0; i < words.length; i++) code |= change(words[i], mode, isDeep);
  return code;
}, `
MODE is a number as 755, or letters: u g o a for whom, + - = and r w x, as in u+x,go-w. -R: with all that is in directories.
g+s has the files that are made in a directory be of its group, +t lets only their owners remove them there.
`).raw();

/** Gives a file, with `isDeep` also all that is in it. A user or a group of -1 stays. */
function give(path: string, uid: i32, gid: i32, isDeep: bool, follows: bool): i32 {
  let code = 0;
  const found = status(path, false);
  const descends = found !== null && found.isDirectory && isDeep;
  const entries = descends ? list(path) : null;
  if (descends && entries === null) code = complainOf(path);
  // Whoever gives a directory away may not look into it any more.
  if (entries !== null) for (let i = 0; i < entries.length; i++) code |= give(join(path, entries[i].name), uid, gid, entries[i].kind == DIRECTORY, false);
  if (changeOwner(path, uid, gid, follows)) return code;
  return failWith("changing ownership of '" + path + "': " + reason());
}

/** `OWNER`, `OWNER:GROUP`, `OWNER:` (with the owner's own group) or `:GROUP`. */
function giveAll(given: Given, owner: string, group: string | null): i32 {
  let uid = -1;
  let gid = -1;
  if (owner != "") {
    const users = new AccountFile("/etc/passwd");
    uid = users.numberOf(owner);
    if (uid < 0) return misused("invalid user: '" + owner + "'");
    const row = users.numbered(uid);
    if (group == "" && row !== null) gid = I32.parseInt(row[3]);
  }
  if (group !== null && group != "") {
    gid = new AccountFile("/etc/group").numberOf(group);
    if (gid < 0) return misused("invalid group: '" + group + "'");
  }
  let code = 0;
  for (let i = 1; i < given.operands.length; i++) code |= give(given.operands[i], uid, gid, given.has("R"), !given.has("h") && !given.has("R"));
  return code;
}

const GIVING: string = `
  -R, --recursive  with all that is in directories
  -h, --no-dereference  links themselves, not what they lead to
`;

export const chown = new Command("chown", "[-hR] [OWNER][:GROUP] FILE...", "gives files to another user", GIVING, (given: Given): i32 => {
  if (given.operands.length < 2) return misused("an owner and a file are needed");
  const parts = given.operands[0].split(":");
  return giveAll(given, parts[0], parts.length > 1 ? parts[1] : null);
}, `
Users and groups by name or number. Only root gives files away; their owners may give them to groups that they are in.
`);

export const chgrp = new Command("chgrp", "[-hR] GROUP FILE...", "gives files to another group", GIVING, (given: Given): i32 => {
  if (given.operands.length < 2) return misused("a group and a file are needed");
  return giveAll(given, "", given.operands[0]);
});

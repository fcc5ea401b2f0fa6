// id, whoami, groups, su, passwd, useradd, userdel, groupadd: users and their groups.
import { AccountFile } from "dvos/accounts";
import { Command, complain, complainOf, failWith, Given, misused } from "dvos/command";
import * as dvos from "dvos/calls";
import { environment, variable } from "dvos/environment";
import { EACCES, errno, ENOENT, fromStatus, reason } from "dvos/errors";
import { changeOwner, CREATE, makeDirectories, open, removeTree, status, WRITE } from "dvos/files";
import { out } from "dvos/output";
import { readSecret } from "dvos/terminal";
import { isDigit, parseWhole, toBytes } from "dvos/text";
import { become, without } from "./processes";

const PASSWD: string = "/etc/passwd";
const GROUP: string = "/etc/group";
/** Fields of a user: name, x, number, group, what there is to say, home, shell; of a group: name, x, number, members. */
const GID: i32 = 3;
const HOME: i32 = 5;
const SHELL: i32 = 6;
const MEMBERS: i32 = 3;
const GROUPS_MOST: i32 = 64;

function field(row: string[], index: i32, otherwise: string): string {
  return index < row.length && row[index] != "" ? row[index] : otherwise;
}

function membersOf(row: string[]): string[] {
  const members = field(row, MEMBERS, "");
  return members == "" ? [] : members.split(",");
}

/** The groups of the caller, or of a user: the own one first. */
function groupNumbers(user: string[] | null, groups: AccountFile): i32[] {
  if (user !== null) {
    const found: i32[] = [<i32>parseWhole(field(user, GID, "0"))];
    for (let i = 0; i < groups.rows.length; i++) {
      const gid = groups.numberOf(groups.rows[i][0]);
      if (membersOf(groups.rows[i]).includes(user[0]) && !found.includes(gid)) found.push(gid);
    }
    return found;
  }
  const found: i32[] = [dvos.getegid()];
  const numbers = new StaticArray<i32>(GROUPS_MOST);
  const count = dvos.getgroups(GROUPS_MOST, changetype<usize>(numbers));
  for (let i = 0; i < count; i++) if (!found.includes(numbers[i])) found.push(numbers[i]);
  return found;
}

function identify(given: Given): i32 {
  const users = new AccountFile(PASSWD);
  const groups = new AccountFile(GROUP);
  const name = given.operands.length > 0 ? given.operands[0] : "";
  const user: string[] | null = users.named(name);
  if (name != "" && user === null) return failWith("'" + name + "': no such user");
  const uid = user === null ? (given.has("r") ? dvos.getuid() : dvos.geteuid()) : users.numberOf(name);
  const gids = groupNumbers(user, groups);
  const byName = given.has("n");
  const choices = <i32>given.has("u") + <i32>given.has("g") + <i32>given.has("G");
  if (choices > 1 || (choices == 0 && given.lastOf("nr") != "")) return misused("exactly one of -u, -g and -G is needed here");
  if (given.has("u")) out.line(byName ? users.nameOf(uid) : uid.toString());
  else if (given.has("g")) out.line(byName ? groups.nameOf(gids[0]) : gids[0].toString());
  else {
    const isPlain = given.has("G");
    const texts: string[] = [];
    for (let i = 0; i < gids.length; i++) {
      const number = gids[i].toString();
      texts.push(isPlain ? (byName ? groups.nameOf(gids[i]) : number) : number + "(" + groups.nameOf(gids[i]) + ")");
    }
    if (isPlain) out.line(texts.join(" "));
    else out.line("uid=" + uid.toString() + "(" + users.nameOf(uid) + ") gid=" + texts[0] + " groups=" + texts.join(","));
  }
  return 0;
}

export const id = new Command("id", "[-Ggnru] [USER]", "tells who one is, or who a user is", `
  -u, --user  only the user's number
  -g, --group  only the group's number
  -G, --groups  only the numbers of all groups
  -n, --name  names instead of numbers
  -r, --real  the real user, not the effective one
`, identify).takingAtMost(1);

export const whoami = new Command("whoami", "", "prints one's name", "", (given: Given): i32 => {
  out.line(new AccountFile(PASSWD).nameOf(dvos.geteuid()));
  return 0;
}).takingAtMost(0);

export const groups = new Command("groups", "[USER]", "prints the names of one's groups, or of a user's", "", (given: Given): i32 => {
  given.keys = ["G", "n"];
  return identify(given);
}).takingAtMost(1);

export const su = new Command("su", "[-] [USER] [-c COMMAND]", "works as another user", "", (given: Given): i32 => {
  const words = given.operands;
  let name = "root";
  let command = "";
  for (let i = 0; i < words.length; i++) {
    if (words[i] == "-c" && i + 1 < words.length) command = words[++i];
    else if (words[i].startsWith("-") && words[i] != "-" && words[i] != "-l") return misused("invalid option '" + words[i] + "'");
    else if (!words[i].startsWith("-")) name = words[i];
  }
  const isLogin = words.includes("-") || words.includes("-l");
  const user = new AccountFile(PASSWD).named(name);
  if (user === null) return failWith("user " + name + " does not exist");
  const password = dvos.geteuid() == 0 ? "" : readSecret("Password: ");
  if (password === null) return 1;
  const who = toBytes(name);
  const proof = toBytes(password);
  if (fromStatus(dvos.login(changetype<usize>(who), who.length - 1, changetype<usize>(proof), proof.length - 1)) < 0) {
    return failWith(errno == EACCES ? "Authentication failure" : reason());
  }
  const home = field(user, HOME, "/");
  const shell = field(user, SHELL, "/bin/sh");
  let variables = environment();
  const changed = ["USER", "LOGNAME", "HOME", "SHELL"];
  const values = [name, name, home, shell];
  if (isLogin) {
    changed.push("PWD");
    values.push(home);
  }
  if (variable("PATH") === null) variables.push("PATH=/bin");
  for (let i = 0; i < changed.length; i++) {
    variables = without(variables, changed[i]);
    variables.push(changed[i] + "=" + values[i]);
  }
  const line = [shell];
  if (isLogin) line.push("-l");
  if (command != "") {
    line.push("-c");
    line.push(command);
  }
  return become(line, variables);
}, `
Without a name, as root. Root needs no password; others need that of the user whom they become, and nobody but root becomes a user who has none.
- begins in that user's home, as at a console.
`).raw();

function changePassword(name: string, former: string, password: string): bool {
  const who = toBytes(name);
  const old = toBytes(former);
  const proof = toBytes(password);
  return fromStatus(dvos.passwd(
    changetype<usize>(who), who.length - 1, changetype<usize>(old), old.length - 1, changetype<usize>(proof), proof.length - 1,
  )) >= 0;
}

export const passwd = new Command("passwd", "[-d] [USER]", "changes a password", `
  -d, --delete  takes it away: then only root becomes that user
`, (given: Given): i32 => {
  const isRoot = dvos.geteuid() == 0;
  const name = given.operands.length > 0 ? given.operands[0] : new AccountFile(PASSWD).nameOf(dvos.getuid());
  const former = isRoot ? "" : readSecret("Current password: ");
  const first = given.has("d") ? "" : readSecret("New password: ");
  const second = given.has("d") ? "" : readSecret("Retype new password: ");
  if (former === null || first === null || second === null) return 1;
  if (first != second || (first == "" && !given.has("d"))) return failWith(first == "" ? "no password was given" : "the passwords do not match");
  if (changePassword(name, former, first)) return 0;
  return failWith(errno == ENOENT ? "user " + name + " does not exist" : errno == EACCES ? "Authentication failure" : reason());
}, `
Of a password the DRVM keeps a salted hash by scrypt in /etc/shadow, which only root reads. Who administers the DRVM from outside, or the hosts
of its nodes, reads all files without any password.
`).takingAtMost(1);

/** Nobody else changes the accounts until this program ends. */
function lockAccounts(): bool {
  const fd = open("/etc/.pwd.lock", WRITE | CREATE);
  if (fd >= 0 && fromStatus(dvos.flock(fd, 2)) >= 0) return true;
  complain("cannot lock " + PASSWD + ": " + reason());
  return false;
}

/** The number that is asked for, or a free one; -1 after a complaint. */
function newNumber(given: Given, key: string, file: AccountFile): i32 {
  const told = given.value(key);
  if (told === null) return file.freeNumber();
  const number = parseWhole(told);
  if (number < 0 || number > i32.MAX_VALUE) complain("invalid number '" + told + "'");
  else if (file.numbered(<i32>number) !== null) complain("the number " + told + " is taken");
  else return <i32>number;
  return -1;
}

/** Letters of a to z, digits, _ and -, and no digit first: such names mean the same everywhere. */
function isNewName(name: string, file: AccountFile): bool {
  let isGood = name != "" && !isDigit(name.charCodeAt(0)) && name.charAt(0) != "-" && name.length <= 32;
  for (let i = 0; i < name.length; i++) if (!"abcdefghijklmnopqrstuvwxyz0123456789_-".includes(name.charAt(i))) isGood = false;
  if (!isGood) complain("invalid name '" + name + "'");
  else if (file.named(name) !== null) complain("'" + name + "' already exists");
  else return true;
  return false;
}

function addMember(row: string[], name: string): void {
  const members = membersOf(row);
  if (!members.includes(name)) members.push(name);
  while (row.length <= MEMBERS) row.push("");
  row[MEMBERS] = members.join(",");
}

export const useradd = new Command("useradd", "[-u NUMBER] [-g GROUP] [-G GROUP,...] [-c TEXT] [-d HOME] [-s SHELL] NAME", "makes a user", `
  -u, --uid NUMBER  with this number, instead of the first free one from 1000 on
  -g, --gid GROUP  in this group, instead of a new one of the same name
  -G, --groups GROUP  in these groups, too, parted by commas
  -c, --comment TEXT  the full name
  -d, --home-dir HOME  instead of /home/NAME
  -s, --shell SHELL  instead of /bin/sh
`, (given: Given): i32 => {
  if (given.operands.length != 1) return misused("one name is needed");
  const name = given.operands[0];
  if (!lockAccounts()) return 1;
  const users = new AccountFile(PASSWD);
  const groups = new AccountFile(GROUP);
  if (!isNewName(name, users)) return 1;
  const uid = newNumber(given, "u", users);
  if (uid < 0) return 1;
  const wanted = given.value("g");
  let gid = wanted === null ? -1 : groups.numberOf(wanted);
  if (wanted !== null && (gid < 0 || groups.numbered(gid) === null)) return failWith("group '" + wanted + "' does not exist");
  if (wanted === null) {
    if (!isNewName(name, groups)) return 1;
    gid = groups.numbered(uid) === null ? uid : groups.freeNumber();
    groups.rows.push([name, "x", gid.toString(), ""]);
  }
  const others = given.has("G") ? given.text("G", "").split(",") : [];
  for (let i = 0; i < others.length; i++) {
    const row = groups.named(others[i]);
    if (row === null) return failWith("group '" + others[i] + "' does not exist");
    addMember(row, name);
  }
  const home = given.text("d", "/home/" + name);
  const row = [name, "x", uid.toString(), gid.toString(), given.text("c", ""), home, given.text("s", "/bin/sh")];
  for (let i = 0; i < row.length; i++) if (row[i].includes(":") || row[i].includes("\n")) return misused("a colon or a new line cannot be in '" + row[i] + "'");
  users.rows.push(row);
  if (!groups.save()) return complainOf(GROUP);
  if (!users.save()) return complainOf(PASSWD);
  if (status(home) !== null) {
    complain(home + " is there already, and stays whose it is: chown -R " + name + ": " + home);
    return 0;
  }
  return makeDirectories(home) && changeOwner(home, uid, gid) ? 0 : complainOf(home);
}, `
The user has no password until root gives one by passwd NAME. Groups of users are lines of /etc/group, whose last field has their names.
`);

export const userdel = new Command("userdel", "[-r] NAME", "removes a user", `
  -r, --remove  with the home and all that is in it
`, (given: Given): i32 => {
  if (given.operands.length != 1) return misused("one name is needed");
  const name = given.operands[0];
  if (!lockAccounts()) return 1;
  const users = new AccountFile(PASSWD);
  const groups = new AccountFile(GROUP);
  const user = users.named(name);
  if (user === null || name == "root") return failWith(user === null ? "user '" + name + "' does not exist" : "root stays");
  if (!changePassword(name, "", "")) return complainOf(name);
  users.rows.splice(users.rows.indexOf(user), 1);
  for (let i = groups.rows.length - 1; i >= 0; i--) {
    const row = groups.rows[i];
    const members = membersOf(row);
    const at = members.indexOf(name);
    if (at >= 0) members.splice(at, 1);
    if (row[0] == name && members.length == 0) groups.rows.splice(i, 1);
    else if (at >= 0) row[MEMBERS] = members.join(",");
  }
  if (!users.save()) return complainOf(PASSWD);
  if (!groups.save()) return complainOf(GROUP);
  if (!given.has("r")) return 0;
  return removeTree(field(user, HOME, "/home/" + name), (path: string): void => {
    complainOf(path);
  }) ? 0 : 1;
});

export const groupadd = new Command("groupadd", "[-g NUMBER] [-U USER,...] NAME", "makes a group", `
  -g, --gid NUMBER  with this number, instead of the first free one from 1000 on
  -U, --users USER  with these users in it, parted by commas
`, (given: Given): i32 => {
  if (given.operands.length != 1) return misused("one name is needed");
  const name = given.operands[0];
  if (!lockAccounts()) return 1;
  const users = new AccountFile(PASSWD);
  const groups = new AccountFile(GROUP);
  if (!isNewName(name, groups)) return 1;
  const gid = newNumber(given, "g", groups);
  if (gid < 0) return 1;
  const members = given.has("U") ? given.text("U", "").split(",") : [];
  for (let i = 0; i < members.length; i++) {
    if (users.named(members[i]) !== null) continue;
    return failWith("user '" + members[i] + "' does not exist");
  }
  groups.rows.push([name, "x", gid.toString(), members.join(",")]);
  return groups.save() ? 0 : complainOf(GROUP);
}, `
Who is in a group already at work gets it at the next su.
`);

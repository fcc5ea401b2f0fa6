// ps, top, nodes, free, uptime, uname, du: what /proc and the nodes tell.
import { AccountFile } from "dvos/accounts";
import { Command, complain, complainOf, Given, misused, wholeNumber } from "dvos/command";
import * as dvos from "dvos/calls";
import { reason } from "dvos/errors";
import { close, list, makeDirectories, makeDirectory, open, READ, REGULAR, removeDirectory, status } from "dvos/files";
import { Input, readSome } from "dvos/input";
import { out } from "dvos/output";
import { join } from "dvos/paths";
import { isTerminal } from "dvos/terminal";
import { isDigit } from "dvos/text";
import { Moment, now, SECOND, sleep } from "dvos/time";
import { STDOUT } from "dvos/wasi";
import { HardLinks } from "./hard-links";
import { humanSize } from "./ls";
import { resolved } from "./names";
import { requiredZone } from "./zone";

export function linesOf(path: string): string[] {
  const lines: string[] = [];
  const fd = open(path, READ);
  if (fd < 0) return lines;
  const input = new Input(fd, 65536);
  for (let line = input.line(); line !== null; line = input.line()) lines.push(line);
  close(fd);
  return lines;
}

export class Row {
  pid: i32 = 0;
  parent: string = "";
  node: string = "";
  state: string = "";
  nice: string = "";
  /** In milliseconds, since its beginning and since the list before this one. */
  cpu: i64 = 0;
  used: i64 = 0;
  memory: i64 = 0;
  command: string = "";
  user: i32 = 0;

  get name(): string {
    const first = this.command.split(" ", 1)[0];
    return first.substring(first.lastIndexOf("/") + 1);
  }
}

const FIELDS = 9;

export function processes(): Row[] {
  const rows: Row[] = [];
  const lines = linesOf("/proc/processes");
  for (let i = 0; i < lines.length; i++) {
    const fields = lines[i].split("\t");
    if (fields.length < FIELDS) continue;
    const row = new Row();
    row.pid = I32.parseInt(fields[0]);
    row.parent = fields[1];
    row.node = fields[2];
    row.state = fields[3];
    row.nice = fields[4];
    row.cpu = I64.parseInt(fields[5]);
    row.memory = I64.parseInt(fields[6]);
    const command = fields[7].trim();
    row.command = command == "" ? "[]" : command;
    row.user = I32.parseInt(fields[8]);
    rows.push(row);
  }
  rows.sort((a, b) => a.pid - b.pid);
  return rows;
}

function cpuTime(milliseconds: i64): string {
  const seconds = milliseconds / 1000;
  return (seconds / 60).toString() + ":" + (seconds % 60).toString().padStart(2, "0") + "." + (milliseconds / 10 % 100).toString().padStart(2, "0");
}

function putProcesses(rows: Row[], most: i32, users: AccountFile | null = null): void {
  let width = 4;
  for (let i = 0; i < rows.length; i++) width = max(width, rows[i].node.length);
  if (users !== null) out.put("USER     ");
  out.line("  PID  PPID " + "NODE".padEnd(width) + " S  NI      TIME    MEM COMMAND");
  for (let i = 0; i < min(rows.length, most); i++) {
    const row = rows[i];
    if (users !== null) out.put(users.nameOf(row.user).padEnd(8) + " ");
    out.put(row.pid.toString().padStart(5) + " " + row.parent.padStart(5) + " " + row.node.padEnd(width) + " ");
    out.put(row.state.charAt(0).toUpperCase() + " " + row.nice.padStart(3) + " " + cpuTime(row.cpu).padStart(9) + " ");
    out.line(humanSize(row.memory).padStart(6) + " " + row.command);
  }
}

const COLUMNS: string[] = ["pid", "ppid", "user", "node", "state", "nice", "time", "rss", "comm", "args"];

/** `wanted`: names of COLUMNS, each perhaps with `=HEADING`. @returns false after a complaint */
function putColumns(rows: Row[], wanted: string[]): bool {
  const users = new AccountFile("/etc/passwd");
  const cells: string[][] = [];
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i];
    cells.push([
      row.pid.toString(), row.parent, users.nameOf(row.user), row.node, row.state.charAt(0).toUpperCase(), row.nice,
      cpuTime(row.cpu), (row.memory / 1024).toString(), row.name, row.command,
    ]);
  }
  const lines = new Array<string>(rows.length + 1).fill("");
  for (let k = 0; k < wanted.length; k++) {
    const parts = wanted[k].split("=");
    const column = COLUMNS.indexOf(parts[0]);
    if (column < 0) {
      misused("there is no column '" + parts[0] + "'");
      return false;
    }
    const heading = parts.length > 1 ? parts[1] : parts[0].toUpperCase();
    let width = heading.length;
    for (let i = 0; i < rows.length; i++) width = max(width, cells[i][column].length);
    for (let i = 0; i < lines.length; i++) lines[i] += (i == 0 ? heading : cells[i - 1][column]).padEnd(width + 1);
  }
  for (let i = lines[0].trim() == "" ? 1 : 0; i < lines.length; i++) out.line(lines[i].trimEnd());
  return true;
}

export const ps = new Command("ps", "[-ef] [-p PID,...] [-u USER] [-o COLUMN,...]", "lists the processes of the DRVM, on all nodes", `
  -e, -A  all of them, as it does anyway
  -f  with the users whose they are
  -p PID,...  only these
  -u USER  only those of this user
  -o COLUMN,...  only these, of pid ppid user node state nice time rss comm args; COLUMN= has no heading
`, (given: Given): i32 => {
  const user = given.has("u") ? new AccountFile("/etc/passwd").numberOf(given.text("u", "")) : -1;
  if (given.has("u") && user < 0) return misused("user " + given.text("u", "") + " does not exist");
  const rows = processes();
  if (rows.length == 0) return complainOf("/proc/processes");
  const named = given.all("p");
  let showsUsers = given.has("f");
  for (let i = 0; i < given.operands.length; i++) {
    const word = given.operands[i];
    if (isDigit(word.charCodeAt(0))) named.push(word);
    else if (word.split("").some((letter) => !"auxw".includes(letter))) return misused("unsupported option '" + word + "'");
    else if (word.includes("u")) showsUsers = true;
  }
  const pids = named.length > 0 ? named.join(",").replaceAll(" ", ",").split(",") : null;
  const kept: Row[] = [];
  for (let i = 0; i < rows.length; i++) {
    if ((pids === null || pids.includes(rows[i].pid.toString())) && (user < 0 || rows[i].user == user)) kept.push(rows[i]);
  }
  if (!given.has("o")) putProcesses(kept, i32.MAX_VALUE, showsUsers ? new AccountFile("/etc/passwd") : null);
  else if (!putColumns(kept, given.all("o").join(",").split(","))) return 1;
  return kept.length > 0 ? 0 : 1;
});

export const top = new Command("top", "[-b] [-n COUNT] [-d SECONDS]", "shows the processes that use most processor time, again and again", `
  -b  one list below the other, for files
  -n COUNT  ends after COUNT lists
  -d SECONDS  waits so long between two, instead of 2
`, (given: Given): i32 => {
  const rounds = given.has("n") ? wholeNumber(given.text("n", ""), "number") : i64.MAX_VALUE;
  const seconds = wholeNumber(given.text("d", "2"), "delay");
  if (rounds < 0 || seconds < 0) return 1;
  const former = new Map<i32, i64>();
  for (let round: i64 = 0; round < rounds; round++) {
    if (round > 0) sleep(seconds * SECOND);
    const rows = processes();
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i];
      row.used = row.cpu - (former.has(row.pid) ? former.get(row.pid) : 0);
      former.set(row.pid, row.cpu);
    }
    rows.sort((a, b) => <i32>(b.used - a.used));
    if (!given.has("b") && isTerminal(STDOUT)) out.put("\x1b[H\x1b[2J");
    out.line(new Moment(now(), requiredZone()).format("%H:%M:%S") + "  " + rows.length.toString() + " processes on " + dvos.node_count().toString() + " nodes");
    putNodes();
    out.byte(10);
    putProcesses(rows, given.has("b") ? rows.length : 20);
    out.flush();
  }
  return 0;
}).takingAtMost(0);

function putNodes(): void {
  const lines = linesOf("/proc/nodes");
  out.line("NODE             CPU   MEMORY     USED RUNNING");
  for (let i = 0; i < lines.length; i++) {
    const words = lines[i].split(" ");
    if (words.length < 6) continue;
    if (words[2] == "0") {
      out.line(words[1].padEnd(17) + "does not answer");
      continue;
    }
    const cpu = (I64.parseInt(words[2]) / 1000).toString() + "." + (I64.parseInt(words[2]) / 100 % 10).toString();
    out.line(words[1].padEnd(14) + cpu.padStart(6) + humanSize(I64.parseInt(words[3])).padStart(9) + humanSize(I64.parseInt(words[4])).padStart(9) + words[5].padStart(8));
  }
}

export const nodes = new Command("nodes", "", "lists the nodes of the DRVM, with what they have and use", "", (given: Given): i32 => {
  putNodes();
  return 0;
}).takingAtMost(0);

function memoryInfo(name: string): i64 {
  const lines = linesOf("/proc/meminfo");
  for (let i = 0; i < lines.length; i++) {
    if (!lines[i].startsWith(name + ":")) continue;
    const words = lines[i].substring(name.length + 1).trim().split(" ");
    return I64.parseInt(words[0]) * (words.length > 1 && words[1] == "kB" ? 1024 : 1);
  }
  return 0;
}

export const free = new Command("free", "[-bkmh]", "shows the memory of all nodes together", `
  -b, --bytes  in bytes
  -k, --kibi  in KiB, as it does anyway
  -m, --mebi  in MiB
  -h, --human  with K, M, G
`, (given: Given): i32 => {
  const total = memoryInfo("MemTotal");
  if (total == 0) return complainOf("/proc/meminfo");
  const left = memoryInfo("MemFree");
  const values: i64[] = [total, total - left, left];
  out.line("               total        used        free");
  out.put("Mem:   ");
  for (let i = 0; i < values.length; i++) {
    const text = given.has("h") ? humanSize(values[i]) : (values[i] / (given.has("b") ? 1 : given.has("m") ? 1048576 : 1024)).toString();
    out.put(text.padStart(i == 0 ? 13 : 12));
  }
  out.byte(10);
  return 0;
}).takingAtMost(0);

export const uptime = new Command("uptime", "", "tells how long the DRVM has been running", "", (given: Given): i32 => {
  const lines = linesOf("/proc/uptime");
  if (lines.length == 0) return complainOf("/proc/uptime");
  const seconds = <i64>F64.parseFloat(lines[0].split(" ")[0]);
  const days = seconds / 86400;
  const clock = (seconds / 3600 % 24).toString() + ":" + (seconds / 60 % 60).toString().padStart(2, "0");
  out.line(new Moment(now(), requiredZone()).format(" %H:%M:%S") + " up " + (days > 0 ? days.toString() + " days, " : "") + clock + ", " + dvos.node_count().toString() + " nodes");
  return 0;
}).takingAtMost(0);

export const uname = new Command("uname", "[-amnrs]", "tells what system this is", `
  -a, --all  all of it
  -s, --kernel-name  the system
  -n, --nodename  the node
  -r, --kernel-release  the release
  -m, --machine  the machine
`, (given: Given): i32 => {
  const parts: string[] = [];
  const all = given.has("a");
  if (all || given.has("s") || given.keys.length == 0) parts.push("DVOS");
  if (all || given.has("n")) parts.push(dvos.nodeName());
  if (all || given.has("r")) parts.push("0.6.0");
  if (all || given.has("m")) parts.push("wasm32");
  out.line(parts.join(" "));
  return 0;
}).takingAtMost(0);

export const hostname = new Command("hostname", "", "prints the name of the node", "", (given: Given): i32 => {
  out.line(dvos.nodeName());
  return 0;
}).takingAtMost(0);

export const df = new Command("df", "[-hikm] [FILE...]", "shows how much room the disk of the DRVM has", `
  -h, --human-readable  with K, M, G
  -k  in KiB, as it does anyway
  -m  in MiB
  -i, --inodes  files instead of bytes
`, (given: Given): i32 => {
  const mounted = linesOf("/proc/statvfs");
  if (mounted.length == 0) return complainOf("/proc/statvfs");
  const lines = given.operands.length == 0 ? mounted : new Array<string>();
  for (let i = 0; i < given.operands.length; i++) {
    const path = resolved(given.operands[i]);
    if (path === null || status(path) === null) return complainOf(given.operands[i]);
    lines.push(mounted[0]);
    for (let k = 1; k < mounted.length; k++) if ((path + "/").startsWith(mounted[k].split(" ")[0] + "/")) lines[i] = mounted[k];
  }
  const files = given.has("i");
  const unit: i64 = files ? 1 : given.has("m") ? 1048576 : 1024;
  out.line("Filesystem " + (files ? "    Inodes      IUsed      IFree IUse%" : given.has("h") ? "      Size       Used      Avail  Use%" : given.has("m") ? " 1M-blocks       Used  Available  Use%" : " 1K-blocks       Used  Available  Use%") + " Mounted on");
  for (let i = 0; i < lines.length; i++) {
    const words = lines[i].split(" ");
    if (words.length < 5) continue;
    const total = I64.parseInt(words[files ? 3 : 1]);
    const used = I64.parseInt(words[files ? 4 : 2]);
    const left = max<i64>(total - used, 0);
    const values: i64[] = [total, used, left];
    out.put(words[0] == "/" ? "drvs       " : "ramfs      ");
    for (let k = 0; k < values.length; k++) {
      const text = given.has("h") && !files ? humanSize(values[k]) : ((values[k] + unit - 1) / unit).toString();
      out.put(text.padStart(k == 0 ? 10 : 11));
    }
    out.line((total > 0 ? ((used * 100 + total - 1) / total).toString() + "%" : "-").padStart(6) + " " + words[0]);
  }
  return 0;
});

function snapshots(words: string[]): i32 {
  const what = words.length < 2 ? "list" : words[1];
  if (what == "list") {
    const entries = list("/.snapshots");
    if (entries !== null) for (let i = 0; i < entries.length; i++) out.line(entries[i].name);
    return 0;
  }
  if (words.length != 3 || words[2].includes("/") || (what != "create" && what != "delete")) return misused("snapshot wants list, create NAME or delete NAME");
  const path = "/.snapshots/" + words[2];
  const done = what == "delete" ? removeDirectory(path) : makeDirectories("/.snapshots") && makeDirectory(path);
  if (!done) return complainOf(path);
  return 0;
}

export const rdisk = new Command("rdisk", "[status | snapshot [list | create NAME | delete NAME]]", "tells on how many nodes the files are, and keeps them as they are now", "", (given: Given): i32 => {
  if (given.operands.length > 0 && given.operands[0] == "snapshot") return snapshots(given.operands);
  if (given.operands.length > 1 || (given.operands.length == 1 && given.operands[0] != "status")) return misused("status or snapshot is wanted");
  const lines = linesOf("/proc/rdisk");
  if (lines.length == 0) return complainOf("/proc/rdisk");
  let wanted: i64 = 1;
  const copies: string[] = [];
  for (let i = 0; i < lines.length; i++) {
    const words = lines[i].split(" ");
    if (words[0] == "wanted") wanted = I64.parseInt(words[1]);
    else if (words[0] == "copy") copies.push(words[1]);
  }
  const there = copies.length + 1;
  if (wanted == 1) out.line("The files are on one node. A DRVM that is made with --replicas 2 keeps them on two.");
  else out.line("The files are on " + there.toString() + " of " + wanted.toString() + " nodes: home" + (copies.length > 0 ? ", " + copies.join(", ") : "") + ".");
  for (let i = 0; i < lines.length; i++) {
    const words = lines[i].split(" ");
    if (words[0] == "sent") out.line("The latest copy needed " + humanSize(I64.parseInt(words[1])) + " of " + humanSize(I64.parseInt(words[2])) + ".");
  }
  return there >= <i32>wanted ? 0 : 1;
}, `
A snapshot is the directory /.snapshots/NAME, with all files as they were, to be read and copied back. It needs room as if its files were copies.
The exit code is 1 while a copy is missing: until rdisk > /dev/null; do sleep 1; done
`);

export const mount = new Command("mount", "", "lists the file systems, and where they are", "", (given: Given): i32 => {
  const lines = linesOf("/proc/mounts");
  for (let i = 0; i < lines.length; i++) {
    const words = lines[i].split(" ");
    if (words.length >= 4) out.line(words[0] + " on " + words[1] + " type " + words[2] + " (" + words[3] + ")");
  }
  return 0;
}, `
All of the DRVM's nodes have the same files. Devices of their hosts are in /dev/host.
`).takingAtMost(0);

class Checked {
  files: i64 = 0;
  bytes: i64 = 0;
  damaged: i32 = 0;
  buffer: usize = heap.alloc(CHECKED_BYTES);
}

const CHECKED_BYTES: i32 = 65536;

function checkTree(path: string, found: Checked): void {
  // What is in these is on no disk.
  if (path == "/proc" || path == "/dev") return;
  const entry = status(path, false);
  if (entry === null) {
    complain("cannot access '" + path + "': " + reason());
    found.damaged++;
  } else if (entry.isDirectory) {
    const entries = list(path);
    if (entries === null) found.damaged += complainOf(path);
    else for (let i = 0; i < entries.length; i++) checkTree(join(path, entries[i].name), found);
  } else if (entry.kind == REGULAR) {
    const fd = open(path, READ);
    let count = fd < 0 ? -1 : readSome(fd, found.buffer, CHECKED_BYTES);
    for (; count > 0; count = readSome(fd, found.buffer, CHECKED_BYTES)) found.bytes += count;
    if (count < 0) {
      complain("'" + path + "' is damaged: " + reason());
      found.damaged++;
    }
    if (fd >= 0) close(fd);
    found.files++;
  }
}

export const fsck = new Command("fsck", "[FILE...]", "reads all files, and tells which are damaged on the disk", "", (given: Given): i32 => {
  const found = new Checked();
  const names = given.operands.length > 0 ? given.operands : ["/"];
  for (let i = 0; i < names.length; i++) checkTree(names[i], found);
  out.line(found.files.toString() + " files with " + humanSize(found.bytes) + " read, " + found.damaged.toString() + " damaged");
  return found.damaged > 0 ? 4 : 0;
}, `
Names and sizes were checked when the DRVM started. The bytes of files have checksums, with which
every read from the disk is compared: a program that reads a damaged file gets an error, never other bytes than were written.
`);

const counted = new HardLinks();
let usageCode = 0;

function usageOf(path: string, given: Given, depth: i32, most: i32): i64 {
  const found = status(path, false);
  if (found === null) {
    complain("cannot access '" + path + "': " + reason());
    usageCode = 1;
    return 0;
  }
  if (counted.earlierName(found, path) !== null) return 0;
  // In blocks, as they lie on the disk.
  let bytes = found.isDirectory ? 4096 : given.has("b") ? found.size : (found.size + 4095) / 4096 * 4096;
  if (found.isDirectory) {
    const entries = list(path);
    if (entries === null) usageCode = complainOf(path);
    else for (let i = 0; i < entries.length; i++) bytes += usageOf(join(path, entries[i].name), given, depth + 1, most);
  }
  if (depth == 0 || (depth <= most && (found.isDirectory || given.has("a")))) {
    const unit = given.lastOf("bhk");
    out.line((unit == "h" ? humanSize(bytes) : (unit == "b" ? bytes : (bytes + 1023) / 1024).toString()) + "\t" + path);
  }
  return bytes;
}

export const du = new Command("du", "[-abhs] [-d DEPTH] [FILE...]", "tells how much room files take", `
  -s, --summarize  only the sum of each argument
  -a, --all  files, too
  -h, --human-readable  with K, M, G
  -b, --bytes  the sizes of files in bytes, not the blocks that they take
  -k  in KiB, as it does anyway
  -d, --max-depth DEPTH  no deeper than DEPTH
`, (given: Given): i32 => {
  const most = given.has("s") ? 0 : given.has("d") ? <i32>wholeNumber(given.text("d", ""), "maximum depth") : i32.MAX_VALUE;
  if (most < 0) return 1;
  const names = given.operands.length > 0 ? given.operands : ["."];
  for (let i = 0; i < names.length; i++) usageOf(names[i], given, 0, most);
  return usageCode;
});

// ls: what is in directories.
import { AccountFile } from "dvos/accounts";
import { Command, complain, failWith, Given, misused } from "dvos/command";
import { reason } from "dvos/errors";
import { DIRECTORY, LINK, list, ownershipOf, readLink, REGULAR, status, Status } from "dvos/files";
import { out } from "dvos/output";
import { join } from "dvos/paths";
import { isTerminal, terminalColumns } from "dvos/terminal";
import { Moment, now, SECOND } from "dvos/time";
import { STDOUT } from "dvos/wasi";
import { modeText } from "./modes";
import { requiredZone } from "./zone";

/** Between nodes. A file that is further in the future is listed with its year. */
const MAX_CLOCK_SKEW: i64 = 60 * SECOND;
const HALF_A_YEAR: i64 = 15778476 * SECOND;

class Item {
  found: Status | null = null;
  target: string = "";

  constructor(public name: string, public path: string, public kind: i32) {}

  get size(): i64 {
    const found = this.found;
    return found === null ? 0 : found.size;
  }

  get modified(): i64 {
    const found = this.found;
    return found === null ? 0 : found.modified;
  }
}

let given: Given | null = null;
let isColoured = false;
let columns = 80;
let code = 0;

function is(option: string): bool {
  return given!.has(option);
}

function isLong(): bool {
  const format = given!.lastOf("lnC");
  return format == "l" || format == "n";
}

export function humanSize(bytes: i64): string {
  if (bytes < 1024) return bytes.toString();
  let value = <f64>bytes;
  let unit = 0;
  while (value >= 1024) {
    value /= 1024;
    unit++;
  }
  // Rounded up, as everywhere.
  const tenths = <i64>ceil(value * 10);
  const text = tenths < 100 ? (tenths / 10).toString() + "." + (tenths % 10).toString() : (<i64>ceil(value)).toString();
  return text + "KMGTPE".charAt(unit - 1);
}

function compare(a: Item, b: Item): i32 {
  let order: i64 = 0;
  if (given!.lastOf("St") == "S") order = b.size - a.size;
  else if (is("t")) order = b.modified - a.modified;
  if (order == 0) order = a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
  if (is("r")) order = -order;
  return order < 0 ? -1 : order > 0 ? 1 : 0;
}

function markOf(item: Item): string {
  if (item.kind == DIRECTORY) return is("F") || is("p") ? "/" : "";
  if (!is("F")) return "";
  if (item.kind == LINK) return isLong() ? "" : "@";
  const ownership = ownershipOf(item.path);
  return item.kind == REGULAR && ownership !== null && (ownership.mode & 0o111) != 0 ? "*" : "";
}

function coloured(item: Item): string {
  let name = item.name;
  if (isColoured) {
    if (item.kind == DIRECTORY) name = "\x1b[1;34m" + name + "\x1b[0m";
    else if (item.kind == LINK) name = "\x1b[1;36m" + name + "\x1b[0m";
    else if (item.kind != REGULAR) name = "\x1b[1;33m" + name + "\x1b[0m";
  }
  return name + markOf(item);
}

/** Names of users and groups, read when the first is asked for. */
let users: AccountFile | null = null;
let groups: AccountFile | null = null;

function nameOf(file: AccountFile, number: i32): string {
  return is("n") ? number.toString() : file.nameOf(number);
}

function putLong(items: Item[]): void {
  let linksWidth = 1;
  let sizeWidth = 1;
  let userWidth = 1;
  let groupWidth = 1;
  const sizes: string[] = [];
  const modes: string[] = [];
  const userNames: string[] = [];
  const groupNames: string[] = [];
  if (users === null) users = new AccountFile("/etc/passwd");
  if (groups === null) groups = new AccountFile("/etc/group");
  for (let i = 0; i < items.length; i++) {
    const found = items[i].found;
    sizes.push(is("h") ? humanSize(items[i].size) : items[i].size.toString());
    sizeWidth = max(sizeWidth, sizes[i].length);
    if (found !== null) linksWidth = max(linksWidth, found.links.toString().length);
    const ownership = ownershipOf(items[i].path, false);
    modes.push(ownership === null ? "??????????" : modeText(items[i].kind, items[i].kind == LINK ? 0o777 : ownership.mode));
    userNames.push(ownership === null ? "?" : nameOf(users!, ownership.uid));
    groupNames.push(ownership === null ? "?" : nameOf(groups!, ownership.gid));
    userWidth = max(userWidth, userNames[i].length);
    groupWidth = max(groupWidth, groupNames[i].length);
  }
  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    const found = item.found;
    if (found === null) continue;
    const isRecent = now() - found.modified < HALF_A_YEAR && found.modified - now() < MAX_CLOCK_SKEW;
    const time = new Moment(found.modified, requiredZone()).format(isRecent ? "%b %e %H:%M" : "%b %e  %Y");
    if (is("i")) out.put(found.inode.toString() + " ");
    out.put(modes[i] + " " + found.links.toString().padStart(linksWidth) + " ");
    out.put(userNames[i].padEnd(userWidth) + " " + groupNames[i].padEnd(groupWidth) + " ");
    out.put(sizes[i].padStart(sizeWidth) + " " + time + " ");
    out.line(coloured(item) + (item.kind == LINK ? " -> " + item.target : ""));
  }
}

/** Down the columns, as many of them as there is room for. */
function putColumns(items: Item[]): void {
  let rows = 1;
  let widths: i32[] = [];
  for (; rows < items.length; rows++) {
    widths = [];
    let total = -2;
    for (let start = 0; start < items.length; start += rows) {
      let width = 0;
      for (let i = start; i < min(start + rows, items.length); i++) width = max(width, items[i].name.length + (is("F") || is("p") ? 1 : 0));
      widths.push(width);
      total += width + 2;
    }
    if (total <= columns) break;
  }
  for (let row = 0; row < rows; row++) {
    for (let i = row; i < items.length; i += rows) {
      out.put(coloured(items[i]));
      if (i + rows >= items.length) break;
      const mark = markOf(items[i]).length;
      out.put(" ".repeat(widths[i / rows] - items[i].name.length - mark + 2));
    }
    out.byte(10);
  }
}

function put(items: Item[]): void {
  if (isLong()) putLong(items);
  else if (items.length > 0 && !is("i") && given!.lastOf("1C") != "1" && (is("C") || isTerminal(STDOUT))) putColumns(items);
  else for (let i = 0; i < items.length; i++) out.line((is("i") && items[i].found !== null ? items[i].found!.inode.toString() + " " : "") + coloured(items[i]));
}

function itemOf(name: string, path: string, kind: i32): Item {
  const item = new Item(name, path, kind);
  if (isLong() || is("t") || is("S") || is("i")) item.found = status(path, false);
  if (kind == LINK && isLong()) {
    const target = readLink(path);
    if (target !== null) item.target = target;
  }
  return item;
}

function putDirectory(path: string): void {
  const entries = list(path);
  if (entries === null) {
    complain("cannot open directory '" + path + "': " + reason());
    code = max(code, 1);
    return;
  }
  const items: Item[] = [];
  if (given!.lastOf("aA") == "a") {
    items.push(itemOf(".", path, DIRECTORY));
    items.push(itemOf("..", join(path, ".."), DIRECTORY));
  }
  for (let i = 0; i < entries.length; i++) {
    if (entries[i].name.startsWith(".") && !is("a") && !is("A")) continue;
    items.push(itemOf(entries[i].name, join(path, entries[i].name), entries[i].kind));
  }
  items.sort(compare);
  if (isLong()) {
    let blocks: i64 = 0;
    for (let i = 0; i < items.length; i++) blocks += (items[i].size + 4095) / 4096 * 4;
    out.line("total " + (is("h") ? humanSize(blocks * 1024) : blocks.toString()));
  }
  put(items);
  if (!is("R")) return;
  for (let i = 0; i < items.length; i++) {
    if (items[i].kind != DIRECTORY || items[i].name == "." || items[i].name == "..") continue;
    out.line("\n" + items[i].path + ":");
    putDirectory(items[i].path);
  }
}

export const ls = new Command("ls", "[-aAdFhilnrRSt1] [FILE...]", "lists what is in directories", `
  -a, --all  also names that begin with a dot
  -A, --almost-all  the same, but not . and ..
  -d, --directory  directories themselves, not what is in them
  -F, --classify  with / behind directories, * behind programs and @ behind links
  -p  with / behind directories
  -h, --human-readable  sizes with K, M, G
  -i, --inode  with the files' numbers
  -l  a line for each, with mode, links, owner, group, size and time
  -n, --numeric-uid-gid  as -l, with owners and groups by their numbers
  -r, --reverse  in reverse order
  -R, --recursive  also what is in the directories found
  -S  the largest first
  -t  the newest first
  -C  in columns
  -1  one on each line
  --color [WHEN]  always, never, or auto: on a terminal
`, (g: Given): i32 => {
  given = g;
  code = 0;
  const choices = ["always", "never", "auto"];
  let when = g.text("color", "auto");
  if (when == "") when = g.operands.length > 0 && choices.includes(g.operands[0]) ? g.operands.shift() : "always";
  if (!choices.includes(when) && when != "no" && when != "none") return misused("invalid argument '" + when + "' for --color");
  isColoured = when == "always" || (when == "auto" && isTerminal(STDOUT));
  columns = terminalColumns(STDOUT);
  const names = g.operands.length == 0 ? ["."] : g.operands;
  const files: Item[] = [];
  const directories: Item[] = [];
  for (let i = 0; i < names.length; i++) {
    let found = status(names[i], !isLong() && !g.has("d") && !g.has("F"));
    if (found === null) found = status(names[i], false);
    if (found === null) {
      code = failWith("cannot access '" + names[i] + "': " + reason(), 2);
      continue;
    }
    const item = itemOf(names[i], names[i], found.kind);
    if (found.isDirectory && !g.has("d")) directories.push(item);
    else files.push(item);
  }
  files.sort(compare);
  directories.sort(compare);
  put(files);
  for (let i = 0; i < directories.length; i++) {
    if (i > 0 || files.length > 0) out.byte(10);
    if (names.length > 1 || g.has("R")) out.line(directories[i].name + ":");
    putDirectory(directories[i].path);
  }
  return code;
}).misusedAs(2);

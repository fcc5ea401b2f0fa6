// tar: many files in one, as POSIX has them (ustar, with pax records for long names).
import { Command, complain, failWith, complainOf, Given, misused } from "dvos/command";
import { reason } from "dvos/errors";
import {
  changeMode, changeOwner, close, DIRECTORY, isDirectory, LINK, link, list, makeDirectories, open, ownershipOf, READ, readLink, REGULAR, removeFile, REPLACE, setTimes,
  Status, status, statusOf, symbolicLink,
} from "dvos/files";
import { Input } from "dvos/input";
import { out, Output, warnings } from "dvos/output";
import { folderName, join, normalize, setWorkingDirectory } from "dvos/paths";
import { Pipe, spawn, Streams, wait } from "dvos/processes";
import { decodeText, toBytes } from "dvos/text";
import { Moment, SECOND } from "dvos/time";
import { STDERR, STDIN, STDOUT } from "dvos/wasi";
import { HardLinks } from "./hard-links";
import { modeText } from "./modes";
import { requiredZone } from "./zone";

const BLOCK: i32 = 512;
const NAME_MOST: i32 = 100;

// Where the fields of a header are.
const MODE: i32 = 100;
const UID: i32 = 108;
const GID: i32 = 116;
const SIZE: i32 = 124;
const TIME: i32 = 136;
const SUM: i32 = 148;
const KIND: i32 = 156;
const TARGET: i32 = 157;
const MAGIC: i32 = 257;
const PREFIX: i32 = 345;

const header: StaticArray<u8> = new StaticArray<u8>(BLOCK);
const start: usize = changetype<usize>(header);

let code = 0;

function failed(path: string): void {
  code = failWith(path + ": " + reason(), 2);
}

function relative(path: string): string {
  while (path.startsWith("/")) path = path.substring(1);
  return path == "" ? "." : path;
}

function putText(at: i32, text: string, most: i32): void {
  const bytes = toBytes(text);
  memory.copy(start + at, changetype<usize>(bytes), min(bytes.length - 1, most));
}

function putOctal(at: i32, value: i64, width: i32): void {
  putText(at, value.toString(8).padStart(width - 1, "0"), width);
}

function textAt(at: i32, most: i32): string {
  let length = 0;
  while (length < most && load<u8>(start + at + length) != 0) length++;
  return decodeText(start + at, length);
}

function octalAt(at: i32, width: i32): i64 {
  // Others write sizes beyond 8 GiB in binary, with the first bit set.
  let value: i64 = 0;
  const isBinary = (load<u8>(start + at) & 0x80) != 0;
  for (let i = isBinary ? 4 : 0; i < width; i++) {
    const byte = load<u8>(start + at + i);
    if (isBinary) value = (value << 8) | byte;
    else if (byte >= 48 && byte < 56) value = (value << 3) | (byte - 48);
  }
  return value;
}

/** Of all bytes, those of the sum itself as blanks. */
function sumOfHeader(): i64 {
  let sum: i64 = 0;
  for (let i = 0; i < BLOCK; i++) sum += i >= SUM && i < SUM + 8 ? 32 : load<u8>(start + i);
  return sum;
}

// --- writing ---

class Writer {
  private stored: HardLinks = new HardLinks();

  constructor(private to: Output, private listing: Output | null, private archive: Status | null) {}

  private putHeader(name: string, kind: string, size: i64, mode: i32, uid: i32, gid: i32, modified: i64, target: string): void {
    memory.fill(start, 0, BLOCK);
    putText(0, name, NAME_MOST);
    putOctal(MODE, mode, 8);
    putOctal(UID, uid, 8);
    putOctal(GID, gid, 8);
    putOctal(SIZE, size, 12);
    putOctal(TIME, modified, 12);
    putText(KIND, kind, 1);
    putText(TARGET, target, NAME_MOST);
    putText(MAGIC, "ustar\0" + "00", 8);
    putText(SUM, sumOfHeader().toString(8).padStart(6, "0") + "\0 ", 8);
    this.to.bytes(start, BLOCK);
  }

  private fillBlock(size: i64): void {
    for (let rest = size % BLOCK; rest > 0 && rest < BLOCK; rest++) this.to.byte(0);
  }

  /** What the fields of the next header have no room for: `LENGTH NAME=VALUE`, with the length of all that. */
  private putRecord(name: string, value: string): void {
    if (toBytes(value).length - 1 <= NAME_MOST) return;
    const rest = " " + name + "=" + value + "\n";
    const restSize = toBytes(rest).length - 1;
    let size = restSize + 1;
    while (size.toString().length + restSize != size) size++;
    this.putHeader("long " + name, "x", size, 0o644, 0, 0, 0, "");
    this.to.put(size.toString() + rest);
    this.fillBlock(size);
  }

  add(path: string): void {
    const about = status(path, false);
    const owned = ownershipOf(path, false);
    if (about === null || owned === null) {
      failed(path);
      return;
    }
    if (this.archive !== null && about.isSameAs(this.archive!)) return;
    const lastUp = ("/" + path + "/").lastIndexOf("/../");
    let name = relative(lastUp < 0 ? path : path.substring(lastUp + 3));
    if (about.isDirectory && !name.endsWith("/")) name += "/";
    const first = this.stored.earlierName(about, name);
    const kind = about.kind == DIRECTORY ? "5" : about.kind == LINK ? "2" : first !== null ? "1" : "0";
    if (kind == "0" && about.kind != REGULAR) {
      complain(path + ": left out: neither a file nor a directory nor a link");
      code = max(code, 1);
      return;
    }
    const fd = kind == "0" ? open(path, READ) : -1;
    if (kind == "0" && fd < 0) {
      failed(path);
      return;
    }
    if (this.listing !== null) this.listing!.line(name);
    const led = kind == "2" ? readLink(path) : first;
    const target = led === null ? "" : led;
    this.putRecord("linkpath", target);
    this.putRecord("path", name);
    const size = kind == "0" ? about.size : 0;
    this.putHeader(name, kind, size, owned.mode & 0o7777, owned.uid, owned.gid, about.modified / SECOND, target);
    if (fd >= 0) this.copy(path, fd, size);
    const entries = about.isDirectory ? list(path) : null;
    if (about.isDirectory && entries === null) failed(path);
    if (entries !== null) for (let i = 0; i < entries.length; i++) this.add(join(path, entries[i].name));
  }

  /** Exactly as many bytes as its header says, whatever happens to the file meanwhile. */
  private copy(path: string, fd: i32, size: i64): void {
    const input = new Input(fd);
    let left = size;
    while (left > 0 && input.fill()) {
      const count = <i32>min<i64>(left, input.size);
      this.to.bytes(input.pointer, count);
      input.take(count);
      left -= count;
    }
    close(fd);
    if (left > 0) code = failWith(path + ": has become shorter; the rest is zeros");
    for (; left > 0; left--) this.to.byte(0);
    this.fillBlock(size);
  }

  end(): void {
    for (let i = 0; i < 2 * BLOCK; i++) this.to.byte(0);
    this.to.flush();
  }
}

// --- reading ---

class Member {
  kind: string = textAt(KIND, 1);
  size: i64 = octalAt(SIZE, 12);
  mode: i32 = <i32>octalAt(MODE, 8) & 0o7777;
  uid: i32 = <i32>octalAt(UID, 8);
  gid: i32 = <i32>octalAt(GID, 8);
  modified: i64 = octalAt(TIME, 12);
  target: string = textAt(TARGET, NAME_MOST);
  name: string = "";

  constructor() {
    const prefix = textAt(MAGIC, 6) == "ustar" ? textAt(PREFIX, 155) : "";
    this.name = join(prefix, textAt(0, NAME_MOST));
    // Before POSIX, directories were told by their names.
    if (this.kind == "" || this.kind == "7") this.kind = this.name.endsWith("/") ? "5" : "0";
  }

  get line(): string {
    const kind = this.kind == "5" ? DIRECTORY : this.kind == "2" ? LINK : REGULAR;
    const changed = new Moment(this.modified * SECOND, requiredZone()).format("%Y-%m-%d %H:%M");
    const owner = (this.uid.toString() + "/" + this.gid.toString()).padEnd(10);
    return modeText(kind, this.mode) + " " + owner + this.size.toString().padStart(10) + " " + changed + " " + this.name + (this.target == "" ? "" : " -> " + this.target);
  }
}

class Reader {
  private longName: string = "";
  private longTarget: string = "";

  constructor(private input: Input) {}

  private read(pointer: usize, length: i32): bool {
    while (length > 0) {
      if (!this.input.fill()) return false;
      const count = min(length, this.input.size);
      memory.copy(pointer, this.input.pointer, count);
      this.input.take(count);
      pointer += count;
      length -= count;
    }
    return true;
  }

  /** The bytes of a member; without `to` they are passed over. */
  pass(size: i64, to: Output | null): void {
    let left = size;
    let room = (size + BLOCK - 1) / BLOCK * BLOCK;
    while (room > 0) {
      if (!this.input.fill()) {
        broken("the archive ends too early");
        return;
      }
      const count = <i32>min<i64>(room, this.input.size);
      if (to !== null && left > 0) to.bytes(this.input.pointer, <i32>min<i64>(left, count));
      this.input.take(count);
      left -= count;
      room -= count;
    }
  }

  private text(size: i64): string {
    const bytes = new StaticArray<u8>(<i32>((size + BLOCK - 1) / BLOCK * BLOCK));
    if (!this.read(changetype<usize>(bytes), bytes.length)) broken("the archive ends too early");
    return decodeText(changetype<usize>(bytes), <i32>size);
  }

  /** Null at the end. */
  next(): Member | null {
    while (code != 2) {
      if (!this.read(start, BLOCK)) broken("this is no tar archive, or it ends too early");
      if (code == 2 || load<u8>(start) == 0) return null;
      if (octalAt(SUM, 8) != sumOfHeader()) {
        broken("this is no tar archive, or it is damaged");
        return null;
      }
      const member = new Member();
      if (member.kind == "x") this.takeRecords(this.text(member.size));
      else if (member.kind == "L") this.longName = this.text(member.size - 1);
      else if (member.kind == "K") this.longTarget = this.text(member.size - 1);
      else if (member.kind == "g") this.pass(member.size, null);
      else {
        if (this.longName != "") member.name = this.longName;
        if (this.longTarget != "") member.target = this.longTarget;
        this.longName = "";
        this.longTarget = "";
        return member;
      }
    }
    return null;
  }

  private takeRecords(text: string): void {
    const lines = text.split("\n");
    for (let i = 0; i < lines.length; i++) {
      const name = lines[i].substring(lines[i].indexOf(" ") + 1);
      if (name.startsWith("path=")) this.longName = name.substring(5);
      else if (name.startsWith("linkpath=")) this.longTarget = name.substring(9);
    }
  }
}

function broken(why: string): void {
  code = failWith(why, 2);
}

/** Whether the member is asked for: itself, or a directory that it is in. */
function isWanted(name: string, wanted: string[]): bool {
  for (let i = 0; i < wanted.length; i++) {
    const plain = wanted[i].endsWith("/") ? wanted[i].substring(0, wanted[i].length - 1) : wanted[i];
    if (name == plain || name.startsWith(plain + "/")) return true;
  }
  return wanted.length == 0;
}

function extract(reader: Reader, member: Member, links: Member[], folders: Member[]): void {
  const path = relative(member.name);
  const isKnown = "0125".includes(member.kind);
  if (!isKnown || path.split("/").includes("..")) {
    code = failWith(path + ": left out: " + (isKnown ? "it leads out of the directory" : "neither a file nor a directory nor a link"));
    reader.pass(member.size, null);
    return;
  }
  member.name = path;
  if (member.kind == "5") {
    if (makeDirectories(path)) folders.push(member);
    else failed(path);
  } else {
    const folder = folderName(path);
    if (!isDirectory(folder) && !makeDirectories(folder)) {
      failed(folder);
      reader.pass(member.size, null);
      return;
    }
    if (member.kind == "1" || member.kind == "2") {
      links.push(member);
      return;
    }
    removeFile(path);
    const fd = open(path, REPLACE);
    if (fd < 0) {
      failed(path);
      reader.pass(member.size, null);
      return;
    }
    const to = new Output(fd);
    reader.pass(member.size, to);
    to.flush();
    close(fd);
    restoreAttributes(member);
  }
}

function restoreAttributes(member: Member): void {
  const path = member.name;
  changeOwner(path, member.uid, member.gid);
  changeMode(path, member.mode);
  setTimes(path, -1, member.modified * SECOND);
}

/** Links come last: so nothing is written where a link of the archive itself leads. */
function makeLinks(links: Member[]): void {
  for (let i = 0; i < links.length; i++) {
    const member = links[i];
    removeFile(member.name);
    if (!(member.kind == "2" ? symbolicLink(member.target, member.name) : link(member.target, member.name))) failed(member.name);
  }
}

/** Puts gzip between tar and the archive. @returns the descriptor to use in its place, or -1 */
function throughGzip(archive: i32, writes: bool): i32 {
  const pipe = new Pipe();
  if (!pipe.open()) return -1;
  const streams = new Streams();
  streams.set(STDIN, writes ? pipe.reader : archive);
  streams.set(STDOUT, writes ? archive : pipe.writer);
  streams.set(STDERR, STDERR);
  if (spawn("/bin/gzip", ["gzip", writes ? "-c" : "-dc"], [], streams, 0) < 0) return -1;
  close(writes ? pipe.reader : pipe.writer);
  return writes ? pipe.writer : pipe.reader;
}

function awaitGzip(pipe: i32): void {
  close(pipe);
  const ending = wait(-1);
  if (ending === null || ending.code != 0) code = 2;
}

export const tar = new Command("tar", "-c|-t|-x [-vz] [-f ARCHIVE] [-C DIRECTORY] [FILE...]", "puts files into an archive, and takes them out of it", `
  -c, --create  makes an archive of the files, with all that is in directories
  -t, --list  lists what is in an archive
  -x, --extract  takes files out of an archive: all of them, or those that are named
  -f, --file ARCHIVE  the archive, instead of standard input or output
  -C, --directory DIRECTORY  does it in DIRECTORY
  -z, --gzip  the archive is compressed; one that is read and named .gz or .tgz is taken to be
  -v, --verbose  tells of each file
`, (given: Given): i32 => {
  // The first word may be without its dash, as it has always been.
  const words = given.operands;
  const options = new Given(given.command);
  const all: string[] = ["tar"];
  const letters = words.length > 0 && !words[0].startsWith("-") ? words.shift() : "";
  for (let i = 0; i < letters.length; i++) {
    all.push("-" + letters.charAt(i));
    if ("fC".includes(letters.charAt(i)) && words.length > 0) all.push(words.shift());
  }
  if (!options.read(all.concat(words))) return 2;
  code = 0;
  const writes = options.has("c");
  if (<i32>writes + <i32>options.has("t") + <i32>options.has("x") != 1) return misused("one of -c, -t and -x is needed");
  if (writes && options.operands.length == 0) return misused("there is nothing to put into the archive");
  const folderAt = words.indexOf("-C");
  if (options.all("C").length > 1 || (writes && folderAt > words.lastIndexOf(options.operands[0]))) return misused("-C is supported once, before the files");
  const name = options.text("f", "-");
  const archive = name == "-" ? (writes ? STDOUT : STDIN) : open(name, writes ? REPLACE : READ);
  const isCompressed = options.has("z") || (!writes && (name.endsWith(".gz") || name.endsWith(".tgz")));
  const fd = archive >= 0 && isCompressed ? throughGzip(archive, writes) : archive;
  if (fd < 0) {
    complainOf(name);
    return 2;
  }
  if (options.has("C")) {
    const folder = normalize(options.text("C", ""));
    if (!isDirectory(folder)) {
      complainOf(folder);
      return 2;
    }
    setWorkingDirectory(folder);
  }
  if (writes) {
    const writer = new Writer(new Output(fd), !options.has("v") ? null : archive == STDOUT ? warnings : out, statusOf(archive));
    for (let i = 0; i < options.operands.length; i++) writer.add(options.operands[i]);
    writer.end();
    warnings.flush();
    if (isCompressed) awaitGzip(fd);
    return code;
  }
  const input = new Input(fd);
  const reader = new Reader(input);
  const links: Member[] = [];
  const folders: Member[] = [];
  const missing = options.operands.slice(0);
  for (let member = reader.next(); member !== null; member = reader.next()) {
    const isMeant = isWanted(member.name, options.operands);
    for (let i = missing.length - 1; i >= 0; i--) if (isWanted(member.name, [missing[i]])) missing.splice(i, 1);
    if (isMeant && (options.has("t") || options.has("v"))) out.line(options.has("t") && options.has("v") ? member.line : member.name);
    if (isMeant && options.has("x")) extract(reader, member, links, folders);
    else reader.pass(member.size, null);
  }
  makeLinks(links);
  // Last, since filling a directory changes its time and needs the right to write.
  while (folders.length > 0) restoreAttributes(folders.pop());
  missing.forEach((name) => broken(name + ": Not found in archive"));
  if (isCompressed) {
    // Its checksum comes last.
    while (input.fill()) input.take(input.size);
    awaitGzip(fd);
  }
  return code;
}, `
The first options may stand without a dash: tar cf work.tar work; tar tf work.tar; on node2 tar xf work.tar -C /tmp
Archives are those of any other tar.
`).raw().misusedAs(2);

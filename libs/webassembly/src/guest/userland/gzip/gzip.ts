// gzip, gunzip, zcat: files of RFC 1952.
import { umask } from "dvos/calls";
import { Command, complainOf, failWith, Given, misused } from "dvos/command";
import { succeeded } from "dvos/errors";
import { close, CREATE, EXCLUSIVE, open, READ, REGULAR, removeFile, setTimes, status, WRITE } from "dvos/files";
import { Input } from "dvos/input";
import { out, Output } from "dvos/output";
import { isTerminal } from "dvos/terminal";
import { parseWhole } from "dvos/text";
import { fd_sync, STDOUT } from "dvos/wasi";
import { copyOwnership } from "../changes";
import { Inputs, orStandardInput } from "../inputs";
import { Deflater } from "./deflate";
import { BitWriter } from "./huffman";
import { BitReader, Inflater } from "./inflate";

/** The two bytes that mark the format, and the method DEFLATE. */
const MAGIC: i32 = 0x088b1f;
const UNIX: i32 = 3;
/** Flags of the header. */
const HAS_CRC: i32 = 2;
const HAS_EXTRA: i32 = 4;
const HAS_NAME: i32 = 8;
const HAS_COMMENT: i32 = 16;
const SUFFIX = ".gz";
/** In the place of a level. */
const DECOMPRESS: i32 = 0;

function compress(input: Input, output: Output, level: i32): void {
  const writer = new BitWriter(output);
  // Without flags, name or time: the same bytes give the same file.
  writer.put(MAGIC, 32);
  writer.put(0, 32);
  writer.put(UNIX << 8, 16);
  const deflater = new Deflater(writer, 1 << (level - 1));
  deflater.run(input);
  writer.put(deflater.checksum.crc, 32);
  writer.put(deflater.checksum.size, 32);
}

function skipHeader(reader: BitReader): void {
  const flags = reader.take(8);
  reader.take(32);
  reader.take(16);
  if (flags & HAS_EXTRA) for (let left = reader.take(16); left > 0; left--) reader.take(8);
  if (flags & HAS_NAME) while (reader.take(8) != 0) {}
  if (flags & HAS_COMMENT) while (reader.take(8) != 0) {}
  if (flags & HAS_CRC) reader.take(16);
}

/** All members of the file; zeros may follow each. @returns what is wrong with it, or "" */
function decompress(input: Input, output: Output | null): string {
  const reader = new BitReader(input);
  do {
    if (reader.take(24) != MAGIC) return "not in gzip format";
    skipHeader(reader);
    const inflater = new Inflater(reader, output);
    const isSound = inflater.run() && reader.take(32) == <i32>inflater.checksum.crc && reader.take(32) == <i32>inflater.checksum.size;
    if (reader.isCutShort) return "unexpected end of file";
    if (!isSound) return "invalid compressed data";
    while (input.fill() && load<u8>(input.pointer) == 0) input.take(1);
  } while (input.fill());
  return "";
}

/** @returns 1 */
function refuse(name: string, why: string): i32 {
  return failWith((name == "-" ? "stdin" : name) + ": " + why);
}

function convert(input: Input, name: string, output: Output | null, level: i32): i32 {
  let fault = "";
  if (level == DECOMPRESS) fault = decompress(input, output);
  else compress(input, output!, level);
  if (output !== null) output.flush();
  return input.hasFailed ? 1 : fault == "" ? 0 : refuse(name, fault);
}

/** The source goes only when the target is whole, and on the disk. */
function replace(input: Input, name: string, level: i32, given: Given): i32 {
  const source = status(name, false);
  if (source === null || source.kind != REGULAR) return refuse(name, "not a regular file");
  const packed = name.endsWith(".tgz") ? name.slice(0, -2) + "ar" + SUFFIX : name;
  if (packed.endsWith(SUFFIX) != (level == DECOMPRESS)) return refuse(name, level == DECOMPRESS ? "unknown suffix" : "is compressed already");
  const target = level == DECOMPRESS ? packed.slice(0, -SUFFIX.length) : name + SUFFIX;
  if (given.has("f")) removeFile(target);
  const mask = umask(0o077);
  const fd = open(target, READ | WRITE | CREATE | EXCLUSIVE);
  umask(mask);
  if (fd < 0) return complainOf(target);
  let code = convert(input, name, new Output(fd), level);
  if (code == 0 && !succeeded(fd_sync(fd))) code = complainOf(target);
  close(fd);
  if (code != 0) {
    removeFile(target);
    return code;
  }
  setTimes(target, source.accessed, source.modified);
  copyOwnership(name, target);
  return given.has("k") || removeFile(name) ? 0 : complainOf(name);
}

function convertAll(given: Given, level: i32, prints: bool): i32 {
  const inputs = new Inputs(orStandardInput(given.operands));
  let code = 0;
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    const name = inputs.name;
    if (given.has("t")) code |= convert(input, name, null, DECOMPRESS);
    else if (!prints && name != "-") code |= replace(input, name, level, given);
    else if (level != DECOMPRESS && !given.has("f") && isTerminal(STDOUT)) code |= refuse(name, "compressed data goes to a terminal only with -f");
    else code |= convert(input, name, out, level);
  }
  return code | inputs.code;
}

const OPTIONS = `
  -c, --stdout  writes to standard output, and keeps the files
  -f, --force  replaces files that exist
  -k, --keep  keeps the files
  -t, --test  only checks compressed files
`;

export const gzip = new Command("gzip", "[-cdfkt] [-LEVEL] [FILE...]", "replaces files by compressed ones, FILE.gz", OPTIONS + `  -d, --decompress  the other way round
  --level, -NUMBER LEVEL  from 1, the fastest, to 9, the smallest; 6 by default
`, (given: Given): i32 => {
  const level = parseWhole(given.text("level", "6"));
  if (level < 1 || level > 9) return misused("the level is from 1 to 9");
  return convertAll(given, given.has("d") ? DECOMPRESS : <i32>level, given.has("c"));
});

export const gunzip = new Command("gunzip", "[-cfkt] [FILE...]", "replaces compressed files by what is in them", OPTIONS,
  (given: Given): i32 => convertAll(given, DECOMPRESS, given.has("c")));

export const zcat = new Command("zcat", "[FILE...]", "prints what is in compressed files", "",
  (given: Given): i32 => convertAll(given, DECOMPRESS, true));

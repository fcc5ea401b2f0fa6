/**
 * Reads and edits CRIU's tables of the files in `/home`, which all nodes share. A table is two magic numbers and then protobuf
 * messages, each after its length (u32, little-endian).
 */
const MAGIC_BYTES = 8;
/** Field numbers from CRIU's fdinfo.proto, regfile.proto and remap-file-path.proto. */
const REGULAR_FILE = 3;
const [ID, NAME, SIZE, BUILD_ID] = [1, 6, 8, 11];
const [ORIGINAL_ID, REMAP_ID] = [1, 2];
const [VARINT, FIXED_64, DELIMITED, FIXED_32] = [0, 1, 2, 5];
const HOME = '/home/';

interface Field {
  readonly number: number;
  /** With its tag. */
  readonly encoded: Buffer;
  readonly value: Buffer;
  /** Of a varint. */
  readonly integer: number;
}

/**
 * CRIU refuses to reopen a file whose size has changed. But other tasks may write during a move, and a task goes on writing
 * after a periodic checkpoint, so the sizes are removed from files.img. Programs and libraries keep theirs.
 * @throws RangeError if the table is malformed
 */
export function withoutSharedSizes(table: Buffer): Buffer {
  const entries = entriesOf(table).flatMap((fields) => {
    const entry = Buffer.concat(
      fields.map((field) => (field.number === REGULAR_FILE ? regularFile(field) : field.encoded)),
    );
    const length = Buffer.alloc(4);
    length.writeUInt32LE(entry.length);
    return [length, entry];
  });
  return Buffer.concat([table.subarray(0, MAGIC_BYTES), ...entries]);
}

/**
 * CRIU restores a deleted file under a temporary name, and fails if a restore that was killed has left that behind.
 * @returns those names, relative to `/home`
 */
export function temporaryNames(files: Buffer, remaps: Buffer): string[] {
  const names = new Map<number | undefined, string>();
  for (const entry of entriesOf(files)) {
    const fields = fieldsOf(find(entry, REGULAR_FILE)?.value ?? Buffer.alloc(0));
    names.set(find(fields, ID)?.integer, nameOf(fields));
  }
  return entriesOf(remaps).flatMap((fields) => {
    const name = names.get(find(fields, ORIGINAL_ID)?.integer) ?? '';
    const suffix = `.cr.${find(fields, REMAP_ID)?.integer.toString(16)}.ghost`;
    return name.startsWith(HOME) ? [name.slice(HOME.length) + suffix] : [];
  });
}

const find = (fields: Field[], number: number): Field | undefined =>
  fields.find((field) => field.number === number);
const nameOf = (fields: Field[]): string => find(fields, NAME)?.value.toString() ?? '';

function entriesOf(table: Buffer): Field[][] {
  const entries: Field[][] = [];
  for (let at = MAGIC_BYTES; at < table.length; ) {
    const entry = slice(table, at + 4, table.readUInt32LE(at));
    at += 4 + entry.length;
    entries.push(fieldsOf(entry));
  }
  return entries;
}

function regularFile({ encoded, value }: Field): Buffer {
  const fields = fieldsOf(value);
  if (!nameOf(fields).startsWith(HOME) || find(fields, BUILD_ID)) return encoded;
  const body = Buffer.concat(fields.filter(({ number }) => number !== SIZE).map((field) => field.encoded));
  return Buffer.concat([varint(REGULAR_FILE * 8 + DELIMITED), varint(body.length), body]);
}

function fieldsOf(message: Buffer): Field[] {
  let at = 0;
  const readVarint = (): number => {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = message.readUInt8(at++);
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  const fields: Field[] = [];
  while (at < message.length) {
    const start = at;
    const tag = readVarint();
    const type = tag % 8;
    if (![VARINT, FIXED_64, DELIMITED, FIXED_32].includes(type)) throw new RangeError(`wire type ${type}`);
    const integer = type === VARINT ? readVarint() : 0;
    const length = type === DELIMITED ? readVarint() : type === FIXED_64 ? 8 : type === FIXED_32 ? 4 : 0;
    const value = slice(message, at, length);
    at += length;
    fields.push({ number: Math.floor(tag / 8), encoded: message.subarray(start, at), value, integer });
  }
  return fields;
}

function slice(bytes: Buffer, start: number, length: number): Buffer {
  if (!(start + length <= bytes.length)) throw new RangeError('a message is cut short');
  return bytes.subarray(start, start + length);
}

function varint(value: number): Buffer {
  return value < 128
    ? Buffer.of(value)
    : Buffer.concat([Buffer.of((value & 127) | 128), varint(value >>> 7)]);
}

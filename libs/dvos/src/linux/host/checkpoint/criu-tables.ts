/**
 * Reads and edits the tables of a CRIU image. A table is two magic numbers and then protobuf messages, each after its length
 * (u32, little-endian). Fields that are not edited keep their bytes. Every function throws a RangeError for malformed input.
 */
const MAGIC_BYTES = 8;
const COMMON_MAGIC = 0x5456_4319;
const [VARINT, FIXED_64, DELIMITED, FIXED_32] = [0, 1, 2, 5];

export interface Field {
  readonly number: number;
  /** With its tag. */
  readonly encoded: Buffer;
  readonly value: Buffer;
  /** Of a varint. */
  readonly integer: number;
}

export type Message = Field[];

export const find = (message: Message, number: number): Field | undefined =>
  message.find((field) => field.number === number);
export const integerIn = (message: Message, number: number): number => find(message, number)?.integer ?? 0;
/** For a varint that may exceed 2^53. */
export function bigIntegerIn(message: Message, number: number): bigint {
  const digits = find(message, number)?.encoded.subarray(varint(number * 8).length) ?? [];
  return [...digits].reduceRight((value, byte) => (value << 7n) | BigInt(byte & 127), 0n);
}
export const textIn = (message: Message, number: number): string =>
  find(message, number)?.value.toString() ?? '';
export const messagesIn = (message: Message, number: number): Message[] =>
  message.filter((field) => field.number === number).map(({ value }) => fieldsOf(value));

/**
 * @param trailingBytesOf how much raw data follows an entry, as in the tables of pipes
 * @returns each entry, and all of its bytes
 */
export function recordsOf(
  table: Buffer,
  trailingBytesOf: (entry: Message) => number = () => 0,
): { entry: Message; bytes: Buffer }[] {
  const records: { entry: Message; bytes: Buffer }[] = [];
  for (let at = MAGIC_BYTES; at < table.length;) {
    const length = table.readUInt32LE(at);
    const entry = fieldsOf(slice(table, at + 4, length));
    const bytes = slice(table, at, 4 + length + trailingBytesOf(entry));
    at += bytes.length;
    records.push({ entry, bytes });
  }
  return records;
}

export const entriesOf = (table: Buffer): Message[] => recordsOf(table).map(({ entry }) => entry);

/** A table of the same kind as `table`. */
export const tableOf = (table: Buffer, records: readonly Buffer[]): Buffer =>
  Buffer.concat([table.subarray(0, MAGIC_BYTES), ...records]);

export function emptyTable(magic: number): Buffer {
  const table = Buffer.alloc(MAGIC_BYTES);
  table.writeUInt32LE(magic, table.writeUInt32LE(COMMON_MAGIC));
  return table;
}

export const firstEntryOf = (table: Buffer): Message =>
  fieldsOf(slice(table, MAGIC_BYTES + 4, table.readUInt32LE(MAGIC_BYTES)));

const bytesOf = (message: Message): Buffer => Buffer.concat(message.map(({ encoded }) => encoded));

/** A table of the same kind as `table`. */
export function tableOfEntries(table: Buffer, entries: readonly Message[]): Buffer {
  const records = entries.map(bytesOf).flatMap((entry) => {
    const length = Buffer.alloc(4);
    length.writeUInt32LE(entry.length);
    return [length, entry];
  });
  return tableOf(table, records);
}

/** For a table whose first entry is followed by raw data. */
export const editFirstEntry = (table: Buffer, edit: (entry: Message) => Message): Buffer =>
  Buffer.concat([
    tableOfEntries(table, [edit(firstEntryOf(table))]),
    table.subarray(MAGIC_BYTES + 4 + table.readUInt32LE(MAGIC_BYTES)),
  ]);

/** @param values by the numbers of their fields */
export const messageOf = (values: Record<number, number | string | Message>): Message =>
  Object.entries(values).flatMap(([key, value]) => {
    const tag = Number(key) * 8;
    if (typeof value === 'number') return fieldsOf(Buffer.concat([varint(tag + VARINT), varint(value)]));
    const body = typeof value === 'string' ? Buffer.from(value) : bytesOf(value);
    return fieldsOf(Buffer.concat([varint(tag + DELIMITED), varint(body.length), body]));
  });

/** Edits the message in field `number` of each entry that has one. */
export function editEntries(table: Buffer, number: number, edit: (message: Message) => Message): Buffer {
  const edited = (field: Field): Message =>
    field.number === number ? messageOf({ [number]: edit(fieldsOf(field.value)) }) : [field];
  return tableOfEntries(
    table,
    entriesOf(table).map((entry) => entry.flatMap(edited)),
  );
}

/** Replaces the values of fields, by their numbers. */
export const withValues = (message: Message, values: Record<number, number | string | undefined>): Message =>
  message.flatMap((field) => {
    const value = values[field.number];
    return value === undefined ? field : messageOf({ [field.number]: value });
  });

function fieldsOf(message: Buffer): Message {
  let at = 0;
  const readVarint = (): number => {
    for (let value = 0, scale = 1; scale < 2 ** 70; scale *= 128) {
      const byte = message.readUInt8(at++);
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    throw new RangeError('a number is too long');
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
    : Buffer.concat([Buffer.of((value % 128) | 128), varint(Math.floor(value / 128))]);
}

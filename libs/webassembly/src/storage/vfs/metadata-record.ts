import type { StorageVersion } from '@drvs/contracts';
import type { ExtentCopy, RemoteExtent } from '../extents/format.js';

/**
 * One change of the file tree: what the journal stores and what `InodeTree.apply` takes. Every change of the tree is
 * one record, also a rename, so that a crash finds it done or not done. Applying the same records in the same order
 * to an empty tree gives the same tree.
 *
 * On disk: u8 kind, then the fields in the order of LAYOUTS; numbers as f64 (little endian), small ones as u32, strings as
 * u16 length + UTF-8.
 */
export type MetadataRecord =
  /** A new file and its first name. */
  | ({
      kind: 'make';
      inode: number;
      file: number;
      mode: number;
      device: number;
      parent: number;
      name: string;
      target: string;
      at: number;
    } & Owner)
  | { kind: 'link'; inode: number; parent: number; name: string; at: number }
  /** A name goes; the file too, when it was its last. */
  | { kind: 'unlink'; parent: number; name: string; at: number }
  | { kind: 'rename'; parent: number; name: string; newParent: number; newName: string; at: number }
  | ({
      kind: 'attributes';
      inode: number;
      size: number;
      mode: number;
      accessMs: number;
      accessNanos: number;
      modifiedMs: number;
      modifiedNanos: number;
      changedMs: number;
    } & Owner)
  /** Only in a snapshot: inode numbers below this one have been used. */
  | { kind: 'counter'; next: number }
  /** The file is empty, and what it has from now on is kept under another number (`Inode.content`). */
  | { kind: 'empty'; inode: number; content: number }
  /** `copy`, which has no data yet, has what the file has now; the file goes on under the number `content`. */
  | { kind: 'share'; inode: number; copy: number; content: number }
  /** Of the store (overlays.ts): `content` begins with `visible` bytes of `base`; 0: it has all that it needs. */
  | { kind: 'overlay'; content: number; base: number; visible: number }
  /** Of the store: so many pages of `content` are its own. */
  | { kind: 'pages'; content: number; first: number; count: number }
  /** Of extents (extent-map.ts): the store's file of `content` has its bytes below `split` only. */
  | { kind: 'split'; content: number; split: number }
  /** Of extents: the same, and extent `index` is the store's file `local`, or `visible` bytes of `key`; both 0: a hole. */
  | {
      kind: 'extent';
      content: number;
      split: number;
      index: number;
      local: number;
      key: number;
      visible: number;
    }
  /** Of extents: where a remote one is. */
  | ({ kind: 'copies' } & Readonly<RemoteExtent>)
  | ({ kind: 'stamp' } & Stamp)
  /** Of the journal itself: its records up to this one are durable. */
  | { kind: 'synced'; sequence: number };

/** In place of `split`: the store's file has all bytes again. */
export const NOT_SPLIT = -1;

/** Whose storage this is, and the version that the records before it make. */
export interface Stamp {
  drvmId: string;
  version: StorageVersion;
}

/** A file's user and group: the end of a record, which has them only when they are not root's. */
interface Owner {
  uid: number;
  gid: number;
}

/** The longest record: a symbolic link's target and a name, with room to spare. */
export const MAX_RECORD_BYTES = 8192;

type Kind = MetadataRecord['kind'];
/** A method of both Writer and Reader. */
type Encoding = 'u8' | 'u32' | 'f64' | 'text' | 'version' | 'copies';
type Layout<Fields> = Record<Exclude<keyof Fields, 'kind' | keyof Owner>, Encoding>;

/** The stored format: a kind's place here is its number, and its fields are in this order. New kinds go last. */
const LAYOUTS: { [K in Kind]: Layout<Extract<MetadataRecord, { kind: K }>> } = {
  make: {
    inode: 'f64',
    file: 'u8',
    mode: 'u32',
    device: 'u32',
    parent: 'f64',
    name: 'text',
    target: 'text',
    at: 'f64',
  },
  link: { inode: 'f64', parent: 'f64', name: 'text', at: 'f64' },
  unlink: { parent: 'f64', name: 'text', at: 'f64' },
  rename: { parent: 'f64', name: 'text', newParent: 'f64', newName: 'text', at: 'f64' },
  attributes: {
    inode: 'f64',
    size: 'f64',
    mode: 'u32',
    accessMs: 'f64',
    accessNanos: 'u32',
    modifiedMs: 'f64',
    modifiedNanos: 'u32',
    changedMs: 'f64',
  },
  counter: { next: 'f64' },
  empty: { inode: 'f64', content: 'f64' },
  synced: { sequence: 'u32' },
  share: { inode: 'f64', copy: 'f64', content: 'f64' },
  overlay: { content: 'f64', base: 'f64', visible: 'f64' },
  pages: { content: 'f64', first: 'f64', count: 'f64' },
  stamp: { drvmId: 'text', version: 'version' },
  split: { content: 'f64', split: 'f64' },
  extent: { content: 'f64', split: 'f64', index: 'u32', local: 'f64', key: 'f64', visible: 'u32' },
  copies: { key: 'f64', length: 'u32', copies: 'copies' },
};
const KINDS = Object.keys(LAYOUTS) as Kind[];
const FIELDS = KINDS.map((kind) =>
  Object.entries(LAYOUTS[kind]).map(([name, encoding]) => ({ name, encoding: encoding as Encoding })),
);
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

class Writer {
  at = 0;
  constructor(
    readonly bytes: Buffer,
    start: number,
  ) {
    this.at = start;
  }
  u8(value: number): void {
    this.at = this.bytes.writeUInt8(value, this.at);
  }
  u32(value: number): void {
    this.at = this.bytes.writeUInt32LE(value, this.at);
  }
  f64(value: number): void {
    this.at = this.bytes.writeDoubleLE(value, this.at);
  }
  text(value: string): void {
    const length = this.bytes.write(value, this.at + 2, 'utf8');
    this.bytes.writeUInt16LE(length, this.at);
    this.at += 2 + length;
  }
  version(version: StorageVersion): void {
    for (const part of version) this.f64(part);
  }
  copies(copies: readonly ExtentCopy[]): void {
    this.u8(copies.length);
    for (const { node, lineage, tag } of copies) {
      this.u32(node);
      this.f64(lineage);
      this.u32(tag);
    }
  }
  owner({ uid, gid }: Owner): void {
    if (uid === 0 && gid === 0) return;
    this.u32(uid);
    this.u32(gid);
  }
}

/** Writes the record at `start`, where MAX_RECORD_BYTES must be free. @returns where it ends. */
export function encodeRecord(record: MetadataRecord, bytes: Buffer, start: number): number {
  const to = new Writer(bytes, start);
  const number = KINDS.indexOf(record.kind);
  to.u8(number);
  for (const { name, encoding } of FIELDS[number]!) to[encoding](record[name as never]);
  if (record.kind === 'make' || record.kind === 'attributes') to.owner(record);
  return to.at;
}

class Reader {
  at = 0;
  constructor(readonly bytes: Buffer) {}
  u8(): number {
    return this.bytes.readUInt8(this.at++);
  }
  u32(): number {
    this.at += 4;
    return this.bytes.readUInt32LE(this.at - 4);
  }
  f64(): number {
    this.at += 8;
    return this.bytes.readDoubleLE(this.at - 8);
  }
  text(): string {
    const length = this.bytes.readUInt16LE(this.at);
    const start = this.at + 2;
    this.at = start + length;
    if (this.at > this.bytes.length) throw new RangeError('a string beyond the record');
    return decoder.decode(this.bytes.subarray(start, this.at));
  }
  version(): StorageVersion {
    return [this.f64(), this.f64(), this.f64()];
  }
  copies(): ExtentCopy[] {
    return Array.from({ length: this.u8() }, () => ({
      node: this.u32(),
      lineage: this.f64(),
      tag: this.u32(),
    }));
  }
  owner(): Owner {
    const isRoot = this.at === this.bytes.length;
    return isRoot ? { uid: 0, gid: 0 } : { uid: this.u32(), gid: this.u32() };
  }
}

/** @throws Error when the bytes are not a whole record. */
export function decodeRecord(bytes: Buffer): MetadataRecord {
  const from = new Reader(bytes);
  const number = from.u8();
  const kind = KINDS[number];
  if (kind === undefined) throw new RangeError('a record of unknown kind');
  const record: Record<string, unknown> = { kind };
  for (const { name, encoding } of FIELDS[number]!) record[name] = from[encoding]();
  if (kind === 'make' || kind === 'attributes') Object.assign(record, from.owner());
  if (from.at !== bytes.length) throw new RangeError('a record with bytes left over');
  return record as unknown as MetadataRecord;
}

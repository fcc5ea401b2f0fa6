import type { StorageVersion } from '@drvs/contracts';
import type { ExtentCopy, RemoteExtent } from '../extents/format.js';

/**
 * One change of the file tree: what the journal stores and what `InodeTree.apply` takes. Every change of the tree is
 * one record, also a rename, so that a crash finds it done or not done. Applying the same records in the same order
 * to an empty tree gives the same tree.
 *
 * On disk: u8 kind, then the fields in the order below; numbers as f64 (little endian), small ones as u32, strings as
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

const KINDS = [
  'make',
  'link',
  'unlink',
  'rename',
  'attributes',
  'counter',
  'empty',
  'synced',
  'share',
  'overlay',
  'pages',
  'stamp',
  'split',
  'extent',
  'copies',
] as const;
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
  owner({ uid, gid }: Owner): void {
    if (uid === 0 && gid === 0) return;
    this.u32(uid);
    this.u32(gid);
  }
}

/** Writes the record at `start`, where MAX_RECORD_BYTES must be free. @returns where it ends. */
export function encodeRecord(record: MetadataRecord, bytes: Buffer, start: number): number {
  const to = new Writer(bytes, start);
  to.u8(KINDS.indexOf(record.kind));
  switch (record.kind) {
    case 'make':
      to.f64(record.inode);
      to.u8(record.file);
      to.u32(record.mode);
      to.u32(record.device);
      to.f64(record.parent);
      to.text(record.name);
      to.text(record.target);
      to.f64(record.at);
      to.owner(record);
      break;
    case 'link':
      to.f64(record.inode);
      to.f64(record.parent);
      to.text(record.name);
      to.f64(record.at);
      break;
    case 'unlink':
      to.f64(record.parent);
      to.text(record.name);
      to.f64(record.at);
      break;
    case 'rename':
      to.f64(record.parent);
      to.text(record.name);
      to.f64(record.newParent);
      to.text(record.newName);
      to.f64(record.at);
      break;
    case 'attributes':
      to.f64(record.inode);
      to.f64(record.size);
      to.u32(record.mode);
      to.f64(record.accessMs);
      to.u32(record.accessNanos);
      to.f64(record.modifiedMs);
      to.u32(record.modifiedNanos);
      to.f64(record.changedMs);
      to.owner(record);
      break;
    case 'counter':
      to.f64(record.next);
      break;
    case 'empty':
      to.f64(record.inode);
      to.f64(record.content);
      break;
    case 'synced':
      to.u32(record.sequence);
      break;
    case 'share':
      to.f64(record.inode);
      to.f64(record.copy);
      to.f64(record.content);
      break;
    case 'overlay':
      to.f64(record.content);
      to.f64(record.base);
      to.f64(record.visible);
      break;
    case 'pages':
      to.f64(record.content);
      to.f64(record.first);
      to.f64(record.count);
      break;
    case 'stamp':
      to.text(record.drvmId);
      for (const part of record.version) to.f64(part);
      break;
    case 'split':
      to.f64(record.content);
      to.f64(record.split);
      break;
    case 'extent':
      to.f64(record.content);
      to.f64(record.split);
      to.u32(record.index);
      to.f64(record.local);
      to.f64(record.key);
      to.u32(record.visible);
      break;
    case 'copies':
      to.f64(record.key);
      to.u32(record.length);
      to.u8(record.copies.length);
      for (const { node, lineage, tag } of record.copies) {
        to.u32(node);
        to.f64(lineage);
        to.u32(tag);
      }
      break;
  }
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
  const kind = KINDS[from.u8()];
  const record = ((): MetadataRecord => {
    switch (kind) {
      case 'make':
        return {
          kind,
          inode: from.f64(),
          file: from.u8(),
          mode: from.u32(),
          device: from.u32(),
          parent: from.f64(),
          name: from.text(),
          target: from.text(),
          at: from.f64(),
          ...from.owner(),
        };
      case 'link':
        return { kind, inode: from.f64(), parent: from.f64(), name: from.text(), at: from.f64() };
      case 'unlink':
        return { kind, parent: from.f64(), name: from.text(), at: from.f64() };
      case 'rename':
        return {
          kind,
          parent: from.f64(),
          name: from.text(),
          newParent: from.f64(),
          newName: from.text(),
          at: from.f64(),
        };
      case 'attributes':
        return {
          kind,
          inode: from.f64(),
          size: from.f64(),
          mode: from.u32(),
          accessMs: from.f64(),
          accessNanos: from.u32(),
          modifiedMs: from.f64(),
          modifiedNanos: from.u32(),
          changedMs: from.f64(),
          ...from.owner(),
        };
      case 'counter':
        return { kind, next: from.f64() };
      case 'empty':
        return { kind, inode: from.f64(), content: from.f64() };
      case 'synced':
        return { kind, sequence: from.u32() };
      case 'share':
        return { kind, inode: from.f64(), copy: from.f64(), content: from.f64() };
      case 'overlay':
        return { kind, content: from.f64(), base: from.f64(), visible: from.f64() };
      case 'pages':
        return { kind, content: from.f64(), first: from.f64(), count: from.f64() };
      case 'stamp':
        return { kind, drvmId: from.text(), version: [from.f64(), from.f64(), from.f64()] };
      case 'split':
        return { kind, content: from.f64(), split: from.f64() };
      case 'extent':
        return {
          kind,
          content: from.f64(),
          split: from.f64(),
          index: from.u32(),
          local: from.f64(),
          key: from.f64(),
          visible: from.u32(),
        };
      case 'copies':
        return { kind, key: from.f64(), length: from.u32(), copies: from.copies() };
      default:
        throw new RangeError('a record of unknown kind');
    }
  })();
  if (from.at !== bytes.length) throw new RangeError('a record with bytes left over');
  return record;
}

import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { DrvsError, msg } from '@drvs/contracts';
import { copyTarget } from '../../abi/copy-target.js';
import type { ModuleMeta } from '../../loader/meta.js';
import { PAGE_BYTES } from '../../loader/shared-memory.js';

/**
 * What the machine of a suspended guest holds: globals and linear memory, in a form that another machine of
 * the same module can take on, here or on another node.
 *
 * Memory travels as *parts*: runs of blocks of BLOCK_BYTES that are not all zero, `u32 first block | u32 blocks |
 * bytes`, one after another, little-endian. A fresh memory is zero, so the rest needs no sending.
 */

export const BLOCK_BYTES = 4096;
/**
 * A part ends when it has become this large: small enough that packing, sending, taking on and hashing go on at the same
 * time on the two nodes, large enough that a call each costs nothing to speak of.
 */
export const PART_BYTES = 256 * 1024;
export const PART_PAGES = PART_BYTES / PAGE_BYTES;
/** A copy of so much memory fits beside the DVOS in its part of the node's memory; a larger one takes the place of guests. */
export const COPY_BYTES_FREE = 32 * 1024 * 1024;
const RUN_HEADER_BYTES = 8;
const LARGEST_PART_BYTES = PART_BYTES + BLOCK_BYTES + RUN_HEADER_BYTES;
const ZERO_BLOCK = Buffer.alloc(BLOCK_BYTES);

/** Globals by `meta.globals`' order: integers in decimal, floats as the hexadecimal of their bits. */
export type GlobalValues = string[];

const bits = new DataView(new ArrayBuffer(8));

/** JSON has no infinity and no NaN: a double travels as its bits. */
export function bitsOf(value: number): string {
  bits.setFloat64(0, value);
  return bits.getBigUint64(0).toString(16);
}

export function numberOfBits(text: string): number {
  bits.setBigUint64(0, BigInt(`0x${text}`));
  return bits.getFloat64(0);
}

export function captureGlobals(exports: WebAssembly.Exports, meta: ModuleMeta): GlobalValues {
  return meta.globals.map(({ export: name, type }) => {
    const { value } = exports[name] as unknown as WebAssembly.Global;
    switch (type) {
      case 'f32':
        bits.setFloat32(0, value as number);
        return bits.getUint32(0).toString(16);
      case 'f64':
        return bitsOf(value as number);
      default:
        return String(value);
    }
  });
}

export function restoreGlobals(exports: WebAssembly.Exports, meta: ModuleMeta, values: GlobalValues): void {
  if (values.length !== meta.globals.length) throw damaged(`${values.length} globals`);
  meta.globals.forEach(({ export: name, type }, index) => {
    const global = exports[name] as unknown as WebAssembly.Global;
    const text = values[index];
    switch (type) {
      case 'i32':
        global.value = Number(text);
        return;
      case 'i64':
        global.value = BigInt(text);
        return;
      case 'f32':
        bits.setUint32(0, Number.parseInt(text, 16));
        global.value = bits.getFloat32(0);
        return;
      case 'f64':
        global.value = numberOfBits(text);
    }
  });
}

/** One for all parts: a buffer for each would soon make the engine run a full garbage collection. */
let partBuffer: Uint8Array | null = null;

/**
 * The parts of a memory that hold `blocks` (by default those that are not all zero), one at a time: each is one copy into
 * the same buffer, and valid until the next one, of any memory, is asked for. `memory` begins at block `firstBlock` of the
 * whole.
 */
export function* memoryParts(
  memory: Uint8Array,
  blocks: Iterable<number> = nonZeroBlocks(memory),
  firstBlock = 0,
): Generator<Uint8Array> {
  partBuffer ??= copyTarget(LARGEST_PART_BYTES);
  const part = Buffer.from(partBuffer.buffer, partBuffer.byteOffset, partBuffer.length);
  let filled = 0;
  /** Where the header of the run being written is, and the block that would continue it. */
  let run = -1;
  let next = -1;
  for (const block of blocks) {
    if (block !== next) {
      run = filled;
      part.writeUInt32LE(firstBlock + block, run);
      part.writeUInt32LE(0, run + 4);
      filled += RUN_HEADER_BYTES;
    }
    part.writeUInt32LE(part.readUInt32LE(run + 4) + 1, run + 4);
    part.set(memory.subarray(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES), filled);
    filled += BLOCK_BYTES;
    next = block + 1;
    if (filled + RUN_HEADER_BYTES + BLOCK_BYTES > part.length) {
      yield partBuffer.subarray(0, filled);
      filled = 0;
      next = -1;
    }
  }
  if (filled > 0) yield partBuffer.subarray(0, filled);
}

/** Comparing so much takes a millisecond or less: for so long nothing else is done. */
export const STRETCH_BYTES = 4 * 1024 * 1024;
/** Given between parts where there was nothing to be sent for a while: what was sent before can leave then. */
export const NO_PART = new Uint8Array(0);

/** The parts of a memory that differ from an earlier copy of it, with NO_PART between two stretches. */
export function* changedParts(memory: Uint8Array, shadow: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < memory.length; at += STRETCH_BYTES) {
    const stretch = memory.subarray(at, at + STRETCH_BYTES);
    const before = shadow.subarray(at, at + STRETCH_BYTES);
    yield* memoryParts(stretch, changedBlocks(stretch, before), at / BLOCK_BYTES);
    if (at + STRETCH_BYTES < memory.length) yield NO_PART;
  }
}

/** Numbers of the blocks that differ from an earlier copy of the memory; beyond its end, from zero. */
export function* changedBlocks(memory: Uint8Array, shadow: Uint8Array): Generator<number> {
  const now = Buffer.from(memory.buffer, memory.byteOffset, memory.length);
  for (let piece = 0; piece < shadow.length; piece += PART_BYTES) {
    const end = Math.min(piece + PART_BYTES, shadow.length);
    // Most of a large memory stands still: one comparison says so for many blocks, at the speed of the memory.
    if (now.compare(shadow, piece, end, piece, end) === 0) continue;
    for (let at = piece; at < end; at += BLOCK_BYTES) {
      if (now.compare(shadow, at, at + BLOCK_BYTES, at, at + BLOCK_BYTES) !== 0) yield at / BLOCK_BYTES;
    }
  }
  const first = shadow.length / BLOCK_BYTES;
  for (const block of nonZeroBlocks(memory.subarray(shadow.length))) yield first + block;
}

export function* nonZeroBlocks(memory: Uint8Array): Generator<number> {
  const blocks = memory.length / BLOCK_BYTES;
  const bytes = Buffer.from(memory.buffer, memory.byteOffset, memory.length);
  for (let block = 0; block < blocks; block++) {
    const at = block * BLOCK_BYTES;
    // Most blocks of a working program differ from zero in their first bytes already: no call then.
    if (bytes[at] !== 0 || bytes.compare(ZERO_BLOCK, 0, BLOCK_BYTES, at, at + BLOCK_BYTES) !== 0) yield block;
  }
}

export function copyBlocks(source: Uint8Array, target: Uint8Array, blocks: Iterable<number>): void {
  for (const block of blocks) {
    const at = block * BLOCK_BYTES;
    target.set(source.subarray(at, at + BLOCK_BYTES), at);
  }
}

/** Gives up early on what gets no smaller, and is as fast as a good network. */
const PACKING = { params: { [constants.ZSTD_c_compressionLevel]: -5 } };

export const packPart = (part: Uint8Array): Uint8Array => zstdCompressSync(part, PACKING);

/** One buffer for all of a part: gathered in smaller ones, it would be made twice. */
const UNPACKING = { chunkSize: LARGEST_PART_BYTES, maxOutputLength: LARGEST_PART_BYTES };

/** @throws DrvsError when it is not a packed part. */
export function unpackPart(packed: Uint8Array): Uint8Array {
  try {
    return zstdDecompressSync(packed, UNPACKING);
  } catch (error) {
    throw damaged(`a part that cannot be unpacked (${(error as Error).message})`);
  }
}

/** Writes a part into a memory. @throws DrvsError when it does not fit there: it is not a part of this memory. */
export function applyPart(memory: Uint8Array, part: Uint8Array): void {
  const view = new DataView(part.buffer, part.byteOffset, part.length);
  let at = 0;
  while (at < part.length) {
    if (at + RUN_HEADER_BYTES > part.length) throw damaged('a truncated part');
    const first = view.getUint32(at, true) * BLOCK_BYTES;
    const length = view.getUint32(at + 4, true) * BLOCK_BYTES;
    at += RUN_HEADER_BYTES;
    if (at + length > part.length || first + length > memory.length) throw damaged('a run beyond the memory');
    memory.set(part.subarray(at, at + length), first);
    at += length;
  }
}

export function damaged(what: string): DrvsError {
  return new DrvsError('MigrationFailed', msg`the process image is damaged: ${what}`, {
    hint: 'The process stays where it was. Try again; if it repeats, check the network between the nodes.',
  });
}

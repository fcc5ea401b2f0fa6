/**
 * ramfs, at /run: files that never reach a disk. They are inodes of the same tree below a root of their own, whose records are
 * not journalled and whose bytes are in the inodes. They survive a switchover, and are gone when the DRVM starts anew.
 */
import { z } from 'zod';
import { BLOCK_BYTES } from '../../abi/file-limits.js';
import { OK } from '../../abi/statuses.js';
import type { Inode } from './inode.js';
import type { InodeTree } from './inode-tree.js';
import { decodeRecord, encodeRecord, MAX_RECORD_BYTES } from './metadata-record.js';
import type { ContentStore } from './store.js';

/** The bytes of one file, in blocks; a hole has none. */
export class RamContent implements ContentStore {
  readonly blocks = new Map<number, Uint8Array>();

  read(_content: number, position: number, target: Uint8Array): number {
    for (let done = 0; done < target.length;) {
      const offset = (position + done) % BLOCK_BYTES;
      const count = Math.min(BLOCK_BYTES - offset, target.length - done);
      const block = this.blocks.get(position + done - offset);
      if (block === undefined) target.fill(0, done, done + count);
      else target.set(block.subarray(offset, offset + count), done);
      done += count;
    }
    return OK;
  }

  write(_content: number, position: number, bytes: Uint8Array): number {
    for (let done = 0; done < bytes.length;) {
      const offset = (position + done) % BLOCK_BYTES;
      const start = position + done - offset;
      if (!this.blocks.has(start)) this.blocks.set(start, new Uint8Array(BLOCK_BYTES));
      this.blocks.get(start)!.set(bytes.subarray(done, done + BLOCK_BYTES - offset), offset);
      done += BLOCK_BYTES - offset;
    }
    return OK;
  }

  truncate(_content: number, size: number): number {
    for (const [start, block] of this.blocks) {
      if (start >= size) this.blocks.delete(start);
      else block.fill(0, size - start);
    }
    return OK;
  }
}

export const RamHandover = z.object({
  /** That make its tree, as a journal would have them, in base64. */
  records: z.array(z.string()),
  /** Inode number, position, bytes in base64. */
  blocks: z.array(z.tuple([z.int(), z.int(), z.string()])),
});
type RamHandover = z.infer<typeof RamHandover>;

export function packRam(tree: InodeTree): RamHandover {
  const bytes = Buffer.alloc(MAX_RECORD_BYTES);
  const blocksOf = ({ number, ram }: Inode): RamHandover['blocks'] =>
    Array.from(ram?.blocks ?? [], ([start, block]) => [number, start, Buffer.from(block).toString('base64')]);
  return {
    records: Array.from(tree.records(tree.ramRoot), (record) =>
      bytes.toString('base64', 0, encodeRecord(record, bytes, 0)),
    ),
    blocks: [...tree.inodes()].flatMap(blocksOf),
  };
}

/** Into a tree that has the open files without a name already. */
export function unpackRam(tree: InodeTree, { records, blocks }: RamHandover): void {
  for (const record of records) tree.apply(decodeRecord(Buffer.from(record, 'base64')));
  for (const [number, start, block] of blocks)
    tree.get(number)?.ram?.write(number, start, Buffer.from(block, 'base64'));
}

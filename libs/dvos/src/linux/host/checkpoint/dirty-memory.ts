/** Counts the pages with the soft-dirty bit, which a pre-dump clears (the kernel's admin-guide/mm/pagemap). */
import { open, readFile } from 'node:fs/promises';
import { kibibytes } from './proc-fields.js';

const PAGE_BYTES = 4_096;
const ENTRY_BYTES = 8;
const ENTRIES_PER_READ = 131_072;
/** In the upper half of an entry. */
const SOFT_DIRTY = 1 << 23;
const PRESENT_OR_SWAPPED = 3 << 30;
/** A mapping that is this many times its contents, as runtimes reserve them, is not read and counts as written. */
const MAX_SPARSENESS = 64;

/** @param pids of the host. Processes may end meanwhile. */
export async function dirtyBytesOf(pids: readonly number[]): Promise<number> {
  const buffer = Buffer.allocUnsafe(ENTRIES_PER_READ * ENTRY_BYTES);
  let bytes = 0;
  for (const pid of pids) bytes += await dirtyBytesOfProcess(pid, buffer).catch(() => 0);
  return bytes;
}

async function dirtyBytesOfProcess(pid: number, buffer: Buffer): Promise<number> {
  const mappings = (await readFile(`/proc/${pid}/smaps`, 'utf8')).split(/^(?=[\da-f]+-[\da-f]+ )/m);
  await using pagemap = await open(`/proc/${pid}/pagemap`);
  let bytes = 0;
  for (const mapping of mappings) {
    const ownBytes = kibibytes(mapping, 'Anonymous') + kibibytes(mapping, 'Swap');
    const [first = 0, end = 0] = mapping.split(/[- ]/, 2).map((hex) => Number.parseInt(hex, 16) / PAGE_BYTES);
    if ((end - first) * PAGE_BYTES > MAX_SPARSENESS * ownBytes) {
      bytes += ownBytes;
      continue;
    }
    for (let page = first; page < end; page += ENTRIES_PER_READ) {
      const length = Math.min(ENTRIES_PER_READ, end - page) * ENTRY_BYTES;
      const { bytesRead } = await pagemap.read(buffer, 0, length, page * ENTRY_BYTES);
      for (let at = 4; at < bytesRead; at += ENTRY_BYTES) {
        const flags = buffer.readInt32LE(at);
        if (flags & SOFT_DIRTY && flags & PRESENT_OR_SWAPPED) bytes += PAGE_BYTES;
      }
    }
  }
  return bytes;
}

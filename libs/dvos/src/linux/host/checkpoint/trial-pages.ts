/**
 * Takes a task's memory out of a trial's checkpoint. The trial never runs and the comparison reads no memory, so the mappings may
 * stay empty. Only the pages that CRIU itself interprets are kept; they come from the frozen task, as its files of pages are freed.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { CheckpointImages } from './checkpoint-images.js';
import {
  firstEntryOf,
  integerIn,
  type Message,
  messageOf,
  messagesIn,
  tableOfEntries,
} from './criu-tables.js';
import { kibibytes } from './proc-fields.js';
import { innerPid } from './task-snapshot.js';

/** Field numbers in CRIU's images/mm.proto, vma.proto and pagemap.proto. */
const MM_MAPPINGS = 14;
const MAPPING = { start: 1, end: 2, status: 7 };
const PAGES_ID = 1;
const RANGE = { address: 1, pages: 2 };
/** The vDSO, AIO rings and shadow stacks (criu/include/image.h). */
const INTERPRETED = (1 << 3) | (1 << 13) | (1 << 15);
/** A process's pagemap is named after its pid. The others describe shared memory. */
const PAGEMAP = /^pagemap-(?:shmem-\d+|(\d+))\.img$/;

interface Range {
  readonly address: number;
  readonly contents: Buffer;
}

/** @param hostPids the processes of the frozen task */
export async function omitPages(folder: string, hostPids: readonly number[]): Promise<void> {
  const images = new CheckpointImages(folder);
  const hostPidOf = new Map(
    hostPids.map((pid) => [innerPid(readFileSync(`/proc/${pid}/status`, 'utf8')), pid]),
  );
  const pageBytes = kibibytes(readFileSync(`/proc/${hostPids[0]}/smaps`, 'utf8'), 'KernelPageSize');
  for (const [name, pid] of readdirSync(folder).map((each) => PAGEMAP.exec(each) ?? [])) {
    if (name === undefined) continue;
    const pagemap = images.readStart(name);
    const head = firstEntryOf(pagemap);
    const mappings = pid ? messagesIn(firstEntryOf(images.read(`mm-${pid}.img`)), MM_MAPPINGS) : [];
    const ranges = pid ? await interpretedRanges(hostPidOf.get(Number(pid))!, mappings) : [];
    const entries = ranges.map(({ address, contents }) =>
      messageOf({ [RANGE.address]: address, [RANGE.pages]: contents.length / pageBytes }),
    );
    images.write(name, tableOfEntries(pagemap, [head, ...entries]));
    images.write(
      `pages-${integerIn(head, PAGES_ID)}.img`,
      Buffer.concat(ranges.map(({ contents }) => contents)),
    );
  }
}

async function interpretedRanges(hostPid: number, mappings: readonly Message[]): Promise<Range[]> {
  await using memory = await open(`/proc/${hostPid}/mem`);
  const ranges: Range[] = [];
  for (const mapping of mappings.filter((each) => integerIn(each, MAPPING.status) & INTERPRETED)) {
    const address = integerIn(mapping, MAPPING.start);
    const contents = Buffer.alloc(integerIn(mapping, MAPPING.end) - address);
    await memory.read(contents, 0, contents.length, address);
    ranges.push({ address, contents });
  }
  return ranges;
}

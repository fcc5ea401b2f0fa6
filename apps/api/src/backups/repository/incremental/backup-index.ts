/** The index of an incremental backup, in JSON lines: the pages of the job queue, then each path with the place of its data. */
import type { Readable } from 'node:stream';
import { z } from 'zod';
import type { Restic } from '../restic.js';
import { readSnapshot, SnapshotWriter } from '../snapshot-streams.js';
import type { Manifest } from '../stored-backup.js';

const INDEX = 'index.jsonl';
/** Lines are joined, as each write to restic is a system call. */
const CHUNK_LENGTH = 64 * 1_024;

const IndexEntry = z.object({
  path: z.string(),
  /** In its volume. */
  size: z.int().min(0),
  /** The length of a file with holes. */
  sparseSize: z.int().min(0).optional(),
  /** Identifies this version. Without it, the next backup reads the file again. */
  stamp: z.string().optional(),
  volume: z.string(),
  /** Its position among the entries of that volume, from 0. */
  member: z.int().min(0),
});
export type IndexEntry = z.infer<typeof IndexEntry>;

/** Only a primary interprets a page of the queue. */
const Line = z.union([IndexEntry, z.object({ queue: z.string() })]);
type Line = z.infer<typeof Line>;

export class IndexWriter implements AsyncDisposable {
  readonly #snapshot: SnapshotWriter<Uint8Array>;
  #text = '';

  constructor(restic: Restic, tags: readonly string[]) {
    this.#snapshot = new SnapshotWriter((chunks) => restic.store(INDEX, tags, chunks));
  }

  async add(line: Line): Promise<void> {
    this.#text += `${JSON.stringify(line)}\n`;
    if (this.#text.length >= CHUNK_LENGTH) await this.#flush();
  }

  /** @returns the snapshot's id */
  async end(): Promise<string> {
    await this.#flush();
    return this.#snapshot.end();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#snapshot[Symbol.asyncDispose]();
  }

  #flush(): Promise<void> {
    const chunk = Buffer.from(this.#text);
    this.#text = '';
    return this.#snapshot.write(chunk);
  }
}

export async function* readIndex(restic: Restic, { snapshot }: Manifest): AsyncGenerator<IndexEntry, void> {
  for await (const line of readSnapshot(restic, snapshot, INDEX, linesOf)) if ('path' in line) yield line;
}

export async function* readQueue(restic: Restic, { snapshot }: Manifest): AsyncGenerator<string> {
  for await (const line of readSnapshot(restic, snapshot, INDEX, linesOf)) {
    if ('path' in line) return;
    yield line.queue;
  }
}

async function* linesOf(data: Readable): AsyncGenerator<Line> {
  let rest = '';
  for await (const chunk of data.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = chunk.split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop()!;
    for (const line of lines) yield Line.parse(JSON.parse(line));
  }
  if (rest !== '') throw new Error('the index ends within a line');
}

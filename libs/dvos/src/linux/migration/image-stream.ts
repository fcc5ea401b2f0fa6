/**
 * Carries a checkpoint's files from one supervisor to another, in one buffer at each end. The files are in memory on both
 * sides, so synchronous I/O does not block.
 */

import { createCipheriv } from 'node:crypto';
import { closeSync, existsSync, openSync, readSync, statSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import {
  CheckpointFile,
  DrvsError,
  LARGE_PROCESS_BYTES,
  type Localizable,
  msg,
  SENT_FILE,
} from '@drvs/contracts';
import { pollIntervalMs, within } from '@drvs/drvmm-core/async';
import { z } from 'zod';

const CHUNK_BYTES = 512 * 1024;
/** With only two chunks in flight, source and target would take turns. The link's own window has room for four. */
export const IMAGE_WINDOW_BYTES = 4 * CHUNK_BYTES;
/** CRIU learns this often how much has been sent. */
const NOTE_EVERY_BYTES = 4 * 1_048_576;
const POLL_MS = 4;

/** `bytes` is the size of the file so far. TLS does not cover the buffers on either side, and nothing else checks the pages. */
const ChunkHeader = CheckpointFile.extend({
  offset: z.int().min(0),
  checksum: z.string(),
});
export type SendChunk = (header: z.infer<typeof ChunkHeader>, body: Uint8Array) => Promise<void>;

const GMAC_KEY = Buffer.alloc(16);
const GMAC_NONCE = Buffer.alloc(12);

/** A checksum, not a signature, so the key is public. CPUs compute it several times as fast as zlib's CRC-32. */
function gmac(body: Uint8Array): string {
  const cipher = createCipheriv('aes-128-gcm', GMAC_KEY, GMAC_NONCE).setAAD(body);
  cipher.final();
  return cipher.getAuthTag().toString('base64');
}

/**
 * Sends the pages while CRIU is still writing them, then the rest. CRIU writes pages-1.img, pages-2.img and so on in turn.
 * @param send must be done with `body` when it resolves
 */
export async function sendImages(
  folder: string,
  dump: Promise<CheckpointFile[]>,
  send: SendChunk,
): Promise<CheckpointFile[]> {
  const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES);
  const offsets = new Map<string, number>();
  const isStreamed = existsSync(join(folder, SENT_FILE));
  let isDumping = true;
  const sendUpTo = async ({ name, bytes }: CheckpointFile): Promise<boolean> => {
    let offset = offsets.get(name) ?? 0;
    if (offset >= bytes) return false;
    const fd = openSync(join(folder, name), 'r');
    try {
      while (offset < bytes) {
        const length = readSync(fd, buffer, 0, Math.min(CHUNK_BYTES, bytes - offset), offset);
        if (length === 0) throw new Error(`${name} has shrunk`);
        const body = buffer.subarray(0, length);
        await send({ name, bytes, offset, checksum: gmac(body) }, body);
        offset += length;
        const isDue = offset === bytes || offset % NOTE_EVERY_BYTES < length;
        if (isDumping && isStreamed && isDue) noteSent(folder, name, offset);
      }
    } finally {
      closeSync(fd);
    }
    offsets.set(name, offset);
    return true;
  };

  const settle = (): void => {
    isDumping = false;
  };
  dump.then(settle, settle);
  for (let number = 1, sentAtMs = performance.now(); isDumping;) {
    const name = `pages-${number}.img`;
    const isComplete = existsSync(join(folder, `pages-${number + 1}.img`));
    const bytes = statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
    // The target learns from the first chunk whether this is a large process, for which it has made room.
    const hasSent = (isComplete || bytes >= LARGE_PROCESS_BYTES) && (await sendUpTo({ name, bytes }));
    if (isComplete) number++;
    else if (hasSent) sentAtMs = performance.now();
    else await within(pollIntervalMs(POLL_MS, performance.now() - sentAtMs), dump);
  }
  const files = await dump;
  for (const file of files) await sendUpTo(file);
  return files;
}

/** Lets CRIU free those pages and write further ones. The record has a fixed length, and is overwritten in place. */
function noteSent(folder: string, name: string, offset: number): void {
  const number = name.replace(/\D/g, '');
  writeFileSync(join(folder, SENT_FILE), `${number.padStart(10)} ${String(offset).padStart(20)}`, {
    flag: 'r+',
  });
}

/** Trusts neither names nor sizes. It writes only where the agent has allocated, so the slice is not charged. */
export class ImageReceiver implements Disposable {
  readonly #files = new Map<string, { written: number; allocated: number }>();
  #open: { name: string; fd: number } | null = null;

  /** @param allocate returns the file's new size, or throws when there is no room */
  constructor(
    private readonly folder: string,
    private readonly allocate: (file: CheckpointFile) => Promise<number>,
  ) {}

  /** One call at a time. */
  async write(header: unknown, body: Uint8Array): Promise<void> {
    const { name, bytes, offset, checksum } = parse(ChunkHeader, header);
    const file = this.#files.get(name) ?? { written: 0, allocated: 0 };
    const end = offset + body.length;
    if (offset !== file.written || end > bytes || body.length === 0)
      throw malformed(msg`${name} is out of order`);
    if (end > file.allocated) file.allocated = await this.allocate({ name, bytes });
    if (this.#open?.name !== name) {
      this[Symbol.dispose]();
      this.#open = { name, fd: openSync(join(this.folder, name), 'r+') };
    }
    for (let done = 0; done < body.length;) {
      done += writeSync(this.#open.fd, body, done, body.length - done, offset + done);
    }
    if (gmac(body) !== checksum) throw malformed(msg`${name} has a wrong checksum`);
    file.written = end;
    this.#files.set(name, file);
  }

  /** @param listing the sender's final list of files @throws DrvsError unless exactly those have arrived */
  async finish(listing: unknown): Promise<CheckpointFile[]> {
    const files = parse(z.array(CheckpointFile), listing);
    const unlisted = new Set(this.#files.keys());
    for (const file of files) {
      unlisted.delete(file.name);
      if ((this.#files.get(file.name)?.written ?? 0) !== file.bytes)
        throw malformed(msg`${file.name} is incomplete`);
      if (file.bytes === 0) await this.allocate(file);
    }
    if (unlisted.size > 0) throw malformed(msg`a file is not in its list`);
    return files;
  }

  [Symbol.dispose](): void {
    if (this.#open !== null) closeSync(this.#open.fd);
    this.#open = null;
  }
}

const malformed = (why: Localizable): DrvsError =>
  new DrvsError('MigrationFailed', msg`the source sent a malformed checkpoint: ${why}`);

function parse<T>(schema: z.ZodType<T>, value: unknown): T {
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw malformed(msg`a name or size is not valid`);
  return parsed.data;
}

import { spawn } from 'node:child_process';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { damaged } from './budget.js';

export type Decompressor = 'xz' | 'zstd';
export type FindProgram = (name: Decompressor) => Promise<string>;
type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

const MAGIC_BYTES = 6;
const GZIP = /^1f8b/;
const XZ = /^fd377a585a00/;
/** A frame, or the skippable frame that pzstd starts with. */
const ZSTD = /^(28b52ffd|5.2a4d18)/;
const OPTIONS: Record<Decompressor, string[]> = {
  xz: ['-dc', '--memlimit=512MiB'],
  zstd: ['-dcq', '--memory=512MB'],
};

/** Recognizes gzip, xz and zstd by their first bytes; anything else passes unchanged. */
export async function* decompress(input: Chunks, findProgram: FindProgram): AsyncGenerator<Buffer> {
  const rest = (async function* () {
    yield* input;
  })();
  let head = Buffer.alloc(0);
  while (head.length < MAGIC_BYTES) {
    const { done, value } = await rest.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  const whole = (async function* () {
    yield head;
    yield* rest;
  })();
  const magic = head.toString('hex', 0, MAGIC_BYTES);
  if (GZIP.test(magic)) yield* gunzip(whole);
  else if (XZ.test(magic)) yield* filter(await findProgram('xz'), OPTIONS.xz, whole);
  else if (ZSTD.test(magic)) yield* filter(await findProgram('zstd'), OPTIONS.zstd, whole);
  else yield* whole;
}

async function* gunzip(input: Chunks): AsyncGenerator<Buffer> {
  const output = createGunzip({ chunkSize: 256 * 1024 });
  // An error of the pipeline is also thrown by the loop.
  pipeline(Readable.from(input), output).catch(() => {});
  try {
    yield* output;
  } catch (error) {
    throw damaged(`gzip: ${(error as Error).message}`);
  }
}

async function* filter(program: string, options: string[], input: Chunks): AsyncGenerator<Buffer> {
  const child = spawn(program, options, { cwd: '/' });
  let errors = '';
  child.stderr.on('data', (text: Buffer) => {
    errors = (errors + text).slice(-500);
  });
  const exit = new Promise<number | null | Error>((resolve) =>
    child.on('close', resolve).on('error', resolve),
  );
  // A program that stops reading reports why by its exit code.
  pipeline(Readable.from(input), child.stdin).catch(() => {});
  try {
    yield* child.stdout;
    const code = await exit;
    if (code instanceof Error) throw code;
    if (code !== 0) throw damaged(errors.trim());
  } finally {
    child.kill('SIGKILL');
  }
}

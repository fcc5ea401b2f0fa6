/** Turns an uploaded qcow2 or raw disk into a qcow2 file that stands alone. qemu-img reads it without privileges. */

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, type ImageFacts, type Localizable, msg } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import { program } from '../programs.js';
import { startChild } from './child.js';
import { tooLarge } from './converter/budget.js';
import { isCompressed } from './converter/decompress.js';
import { CONVERTER_UID } from './host-users.js';
import type { ImageJob } from './image-job.js';
import { ARCHITECTURE } from './manifests.js';

const MAX_DISK_IMAGE_GIB = 256;
const EXTERNAL_DATA_FILE = 4;
type DiskFormat = 'qcow2' | 'raw';

const refused = (reason: Localizable): DrvsError =>
  new DrvsError('InvalidInput', msg`the disk image cannot be imported: ${reason}`, {
    hint: 'Check it with `qemu-img info`; `qemu-img convert -O qcow2` makes it stand alone.',
  });

/** @param head the first sector. @returns null for anything but a disk. @throws DrvsError InvalidInput */
export function diskFormatOf(head: Buffer): DiskFormat | null {
  if (head.toString('latin1', 0, 4) !== 'QFI\xfb')
    return head.readUInt16BE(510) === 0x55aa && !isCompressed(head) ? 'raw' : null;
  if (head.readBigUInt64BE(8) !== 0n) throw refused(msg`it names a backing file`);
  if (head.readUInt32BE(4) >= 3 && head[79]! & EXTERNAL_DATA_FILE) throw refused(msg`it names a data file`);
  if (head.readBigUInt64BE(24) > MAX_DISK_IMAGE_GIB * 2 ** 30)
    throw refused(msg`its virtual size exceeds ${MAX_DISK_IMAGE_GIB} GiB`);
  return 'qcow2';
}

/** @returns null if the upload is no disk */
export async function convertDisk(
  upload: string,
  { folder, maxBytes, signal }: ImageJob,
): Promise<{ facts: ImageFacts; archive: string } | null> {
  await using input = await open(upload);
  const format = diskFormatOf((await input.read(Buffer.alloc(512), 0, 512, 0)).buffer);
  if (format === null) return null;
  const archive = join(folder, 'image.qcow2');
  await using output = await open(archive, 'w', 0o600);
  for (const file of [input, output]) await file.chown(CONVERTER_UID ?? -1, -1);
  const limits = [`--fsize=${Math.floor(maxBytes)}`, `--data=${2 ** 30}`, '--core=0'];
  const qemuImg = await program('qemu-img');
  const run = (script: string): Promise<void> =>
    startChild('prlimit', [...limits, 'sh', '-c', script, qemuImg], {
      stdio: ['ignore', 'ignore', 'pipe', input.fd, output.fd],
      uid: CONVERTER_UID,
      gid: CONVERTER_UID,
      signal,
    }).done;
  try {
    // A conversion would read what a truncated file lacks as zeros. Leaked clusters do no harm.
    if (format === 'qcow2') await run('"$0" check -q -f qcow2 /dev/fd/3 || [ $? = 3 ]');
    await run(`exec "$0" convert -m 1 -f ${format} -O qcow2 /dev/fd/3 /dev/fd/4`);
  } catch (error) {
    signal.throwIfAborted();
    throw /SIGXFSZ|File too large/.test(reasonOf(error)) ? tooLarge(maxBytes) : refused(reasonOf(error));
  }
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(archive, { signal })) hash.update(chunk);
  const sizeBytes = (await output.stat()).size;
  return {
    archive,
    facts: {
      digest: `sha256:${hash.digest('hex')}`,
      sizeBytes,
      files: 0,
      architecture: ARCHITECTURE,
      environment: [],
    },
  };
}

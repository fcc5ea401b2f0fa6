/**
 * Turns an uploaded disk, OVA or CD into a qcow2 file that stands alone.
 *
 *     upload ─decompress─▶ OVA ─extract─▶ disk ─decompress─▶ disk ─check, convert─▶ image
 */

import { constants, type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { DrvsError, type GuestHardware, hardwareOf, type ImageFacts, msg } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import { program } from '../../programs.js';
import { startChild } from '../child.js';
import { tooLarge } from '../converter/budget.js';
import { requireWithin, watched } from '../disk-watch.js';
import { CONVERTER_UID } from '../host-users.js';
import type { ImageJob } from '../image-job.js';
import { ARCHITECTURE } from '../manifests.js';
import {
  compressionOf,
  type DiskFormat,
  diskFormatOf,
  firmwareOf,
  HEAD_BYTES,
  isCd,
  isMachineArchive,
  isTar,
  isTruncated,
  MAX_DISK_BYTES,
  namesOtherFiles,
  refused,
  tooLargeDisk,
  truncated,
} from './formats.js';
import { extractDisk, writeSparse } from './ova.js';
import { Sandbox } from './sandbox.js';

/** The files in the sandbox, in the order in which they are written. */
const FILES = { upload: 'upload', outer: 'outer', member: 'member', inner: 'inner', image: 'image' };
/** Guests of other hypervisors seldom have virtio drivers. */
const WITHOUT_VIRTIO = { diskBus: 'sata', networkCard: 'e1000' } as const;
/** Leaked clusters (3) do no harm, and some formats have no check (63). A VHDX of a running machine has a log to replay. */
const INSPECT = `status=0; "$0" check -q -f "$1" $([ "$1" != vhdx ] || echo -r all) "$2" 2>/dev/null || status=$?
"$0" info -f "$1" --output=json "$2"; case $status in 0|3|63) ;; *) echo damaged >&2; exit 1; esac`;
/** The check accepts a qcow2 file that ends within its last cluster. Prints the extents that reach past $2 bytes. */
const FIND_CUT = `"$0" map -f qcow2 --output=json "$1" | sed -n 's/.*"length": \\([0-9]*\\).*"data": true.*"offset": \\([0-9]*\\).*/\\1 \\2/p' |
while read -r length offset; do ((offset + length <= $2)) || echo cut; done`;
const CONVERT = `"$0" convert -m 1 -f "$1" -O qcow2 "$2" "$3"; "$0" dd -f qcow2 bs=${HEAD_BYTES} count=1 if="$3" of=head; cat head`;

interface DiskInfo {
  'virtual-size': number;
  'backing-filename'?: string;
}

/** A tool that an upload has subverted could leave a link or a pipe. */
async function openFile(path: string): Promise<FileHandle> {
  const file = await open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  if ((await file.stat()).isFile()) return file;
  await file.close();
  throw truncated();
}

async function readHead(path: string): Promise<{ head: Buffer; bytes: number }> {
  await using file = await openFile(path);
  return {
    head: (await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0)).buffer,
    bytes: (await file.stat()).size,
  };
}

/** Decompresses only the beginning. Whichever converter gets the upload reports damage. */
async function isMachine(upload: string, signal: AbortSignal): Promise<boolean> {
  let { head } = await readHead(upload);
  const compression = compressionOf(head);
  if (compression) {
    await using input = await open(upload);
    const script = `ulimit -d ${2 ** 20}; "$0" -dc | head -c ${HEAD_BYTES}`;
    const { process: child } = startChild('sh', ['-c', script, await program(compression)], {
      stdio: [input.fd, 'pipe', 'ignore'],
      uid: CONVERTER_UID,
      gid: CONVERTER_UID,
      signal,
    });
    head = Buffer.concat([await buffer(child.stdout!)], HEAD_BYTES);
  }
  return isMachineArchive(head) || diskFormatOf(head) !== null;
}

/** @returns the file with the bare disk, and what an OVF says of it */
async function unpack(sandbox: Sandbox): Promise<{ name: string; described?: Partial<GuestHardware> }> {
  const headOf = async (name: string): Promise<Buffer> => (await readHead(join(sandbox.files, name))).head;
  const decompress = async (name: string, target: string): Promise<string> => {
    const compression = compressionOf(await headOf(name));
    if (compression === undefined) return name;
    await sandbox.run(`"$0" -dc <"$1" | ${writeSparse('"$2"')}; rm "$1"`, [name, target], compression);
    return target;
  };
  const name = await decompress(FILES.upload, FILES.outer);
  if (!isTar(await headOf(name))) return { name };
  const described = await extractDisk(sandbox, name, FILES.member);
  await rm(join(sandbox.files, name));
  return { name: await decompress(FILES.member, FILES.inner), described };
}

async function inspect(
  sandbox: Sandbox,
  name: string,
): Promise<{ format: DiskFormat; virtualBytes: number }> {
  const { head, bytes } = await readHead(join(sandbox.files, name));
  const format = diskFormatOf(head);
  if (format === null) throw refused(msg`its disk has no known format`);
  if (isTruncated(format, head, bytes)) throw truncated();
  const info: DiskInfo = JSON.parse(String(await sandbox.run(INSPECT, [format, name], 'qemu-img')));
  if (info['backing-filename'] !== undefined) throw namesOtherFiles();
  if (info['virtual-size'] > MAX_DISK_BYTES) throw tooLargeDisk();
  const endsInCluster = format === 'qcow2' && bytes % 2 ** head.readUInt32BE(20) !== 0;
  if (endsInCluster && (await sandbox.run(FIND_CUT, [name, bytes], 'qemu-img')).length > 0) throw truncated();
  return { format, virtualBytes: info['virtual-size'] };
}

async function convert(sandbox: Sandbox, maxBytes: number): Promise<Omit<ImageFacts, 'digest'>> {
  const { name, described } = await unpack(sandbox);
  const { format, virtualBytes } = await inspect(sandbox, name);
  const head = Buffer.concat(
    [await sandbox.run(CONVERT, [format, name, FILES.image], 'qemu-img')],
    HEAD_BYTES,
  );
  await using image = await openFile(join(sandbox.files, FILES.image));
  const { size: sizeBytes } = await image.stat();
  if (sizeBytes > maxBytes) throw tooLarge(maxBytes);
  const hardware = hardwareOf({
    firmware: firmwareOf(head),
    cdrom: isCd(head),
    ...(format !== 'qcow2' && format !== 'raw' && WITHOUT_VIRTIO),
    ...described,
  });
  return {
    sizeBytes,
    files: 0,
    architecture: ARCHITECTURE,
    environment: [],
    disk: { ...hardware, virtualBytes },
  };
}

function explain(error: unknown): unknown {
  if (error instanceof DrvsError) return error;
  const { message } = error as Error;
  if (/File size limit|File too large|exit code 153/.test(message)) return tooLargeDisk();
  const isDamage = /^damaged$|truncated|unexpected end|premature end|ends unexpectedly|invalid footer/im.test(
    message,
  );
  return isDamage ? truncated() : refused(reasonOf(error));
}

/** @returns null if the upload is no disk */
export async function convertDisk(
  upload: string,
  { folder, maxBytes, signal }: ImageJob,
): Promise<{ facts: Omit<ImageFacts, 'digest'>; archive: string } | null> {
  if (!(await isMachine(upload, signal))) return null;
  const pathOf = (name: string): string => join(new Sandbox(folder, signal).files, name);
  const checkSizes = async (): Promise<void> => {
    for (const name of Object.values(FILES)) await requireWithin(pathOf(name), maxBytes);
  };
  const facts = await watched(signal, checkSizes, async (ended) => {
    const sandbox = new Sandbox(folder, ended);
    await sandbox.create(upload, FILES.upload);
    return convert(sandbox, maxBytes).catch((error: unknown) => Promise.reject(explain(error)));
  });
  return { facts, archive: pathOf(FILES.image) };
}

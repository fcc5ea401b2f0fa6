/**
 * Turns an uploaded disk, OVA or CD into a qcow2 file that stands alone.
 *
 *     upload ─decompress─▶ OVA ─extract─▶ disks ─decompress─▶ disks ─check, convert─▶ image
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
import { layOutDisks } from './disk-layout.js';
import {
  canBoot,
  compressionOf,
  type DiskFormat,
  diskFormatOf,
  firmwareOf,
  HEAD_BYTES,
  isCd,
  isMachineArchive,
  isTar,
  isTruncated,
  isVhdFooter,
  isWindows,
  MAX_DISK_BYTES,
  namesOtherFiles,
  refused,
  tooLargeDisk,
  truncated,
} from './formats.js';
import { type ExtractedDisk, extractDisks, writeSparse } from './ova.js';
import { Sandbox } from './sandbox.js';

/** The files in the sandbox, in the order in which they are written. `member` and `inner` are folders of disks. */
const FILES = { upload: 'upload', outer: 'outer', member: 'member', inner: 'inner', image: 'image' };
/** Guests of other hypervisors seldom have virtio drivers. */
const WITHOUT_VIRTIO = { diskBus: 'sata', networkCard: 'e1000' } as const;
/** Leaked clusters (3) do no harm, and some formats have no check (63). A VHDX of a running machine has a log to replay. */
const INSPECT = `status=0; "$0" check -q -f "$1" $([ "$1" != vhdx ] || echo -r all) "$2" 2>/dev/null || status=$?
"$0" info -f "$1" --output=json "$2"; case $status in 0|3|63) ;; *) echo damaged >&2; exit 1; esac`;
/** The check accepts a qcow2 file that ends within its last cluster. Prints the extents that reach past $2 bytes. */
const FIND_CUT = `"$0" map -f qcow2 --output=json "$1" | sed -n 's/.*"length": \\([0-9]*\\).*"data": true.*"offset": \\([0-9]*\\).*/\\1 \\2/p' |
while read -r length offset; do ((offset + length <= $2)) || echo cut; done`;
const READ_HEAD = `"$0" dd -f "$1" bs=${HEAD_BYTES} count=1 if="$2" of=head; cat head`;
const CONVERT = '"$0" convert -m 1 -f "$1" -O qcow2 "$2" "$3"';
/** $1: the image; $2: its size; $3: its header. */
const CREATE_LAYOUT = `echo "$3" >head; truncate -s 512 head
"$0" create -q -f qcow2 "$1" "$2"; "$0" convert -n -f raw -O qcow2 head "$1"`;
/** $4 and $5: the offset and the size of the disk in the image. */
const CONVERT_INTO = `"$0" convert -m 1 -n --target-is-zero -f "$1" --target-image-opts "$2" \
"driver=raw,offset=$4,size=$5,file.driver=qcow2,file.file.filename=$3"; rm "$2"`;

interface InspectedDisk {
  virtualBytes: number;
  /** As a guest sees it. */
  head: Buffer;
  /** Absent for a blank disk. */
  source?: { file: string; format: DiskFormat };
}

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

async function readHead(path: string): Promise<{ head: Buffer; lastSector: Buffer; bytes: number }> {
  await using file = await openFile(path);
  const { size } = await file.stat();
  return {
    lastSector: (await file.read(Buffer.alloc(512), 0, 512, Math.max(0, size - 512))).buffer,
    head: (await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0)).buffer,
    bytes: size,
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

/** @returns the bare disks, and what an OVF says of their machine */
async function unpack(
  sandbox: Sandbox,
): Promise<{ disks: ExtractedDisk[]; described?: Partial<GuestHardware> }> {
  const headOf = async (name: string): Promise<Buffer> => (await readHead(join(sandbox.files, name))).head;
  const decompress = async (name: string, target: string): Promise<string> => {
    const compression = compressionOf(await headOf(name));
    if (compression === undefined) return name;
    const script = `mkdir -p ${FILES.inner}; "$0" -dc <"$1" | ${writeSparse('"$2"')}; rm "$1"`;
    await sandbox.run(script, [name, target], compression);
    return target;
  };
  const file = await decompress(FILES.upload, FILES.outer);
  if (!isTar(await headOf(file))) return { disks: [{ file }] };
  const { disks, described } = await extractDisks(sandbox, file, FILES.member);
  await rm(join(sandbox.files, file));
  for (const [nth, disk] of disks.entries())
    if ('file' in disk) disk.file = await decompress(disk.file, `${FILES.inner}/${nth}`);
  return { disks, described };
}

async function inspect(sandbox: Sandbox, disk: ExtractedDisk): Promise<InspectedDisk> {
  if ('blankBytes' in disk) return { virtualBytes: disk.blankBytes, head: Buffer.alloc(HEAD_BYTES) };
  const { file, isRaw } = disk;
  const { head, lastSector, bytes } = await readHead(join(sandbox.files, file));
  const found = diskFormatOf(head);
  if (found !== null && isTruncated(found, head, bytes)) throw truncated();
  const isFixedVhd = (found ?? 'raw') === 'raw' && isVhdFooter(lastSector);
  const format = isFixedVhd ? 'vpc' : (found ?? (isRaw && bytes > 0 ? 'raw' : null));
  if (format === null) throw refused(msg`its disk has no known format`);
  const info: DiskInfo = JSON.parse(String(await sandbox.run(INSPECT, [format, file], 'qemu-img')));
  if (info['backing-filename'] !== undefined) throw namesOtherFiles();
  if (info['virtual-size'] > MAX_DISK_BYTES) throw tooLargeDisk();
  const endsInCluster = format === 'qcow2' && bytes % 2 ** head.readUInt32BE(20) !== 0;
  if (endsInCluster && (await sandbox.run(FIND_CUT, [file, bytes], 'qemu-img')).length > 0) throw truncated();
  return {
    virtualBytes: info['virtual-size'],
    head: Buffer.concat([await sandbox.run(READ_HEAD, [format, file], 'qemu-img')], HEAD_BYTES),
    source: { file, format },
  };
}

async function writeImage(sandbox: Sandbox, disks: readonly InspectedDisk[]): Promise<void> {
  const run = (script: string, ...args: (string | number)[]): Promise<unknown> =>
    sandbox.run(script, args, 'qemu-img');
  if (disks.length === 1)
    return void (await run(CONVERT, disks[0]!.source!.format, disks[0]!.source!.file, FILES.image));
  const { header, offsets, totalBytes } = layOutDisks(disks.map(({ virtualBytes }) => virtualBytes));
  await run(CREATE_LAYOUT, FILES.image, totalBytes, header);
  for (const [nth, { source, virtualBytes }] of disks.entries())
    if (source) await run(CONVERT_INTO, source.format, source.file, FILES.image, offsets[nth]!, virtualBytes);
}

async function convert(
  sandbox: Sandbox,
  maxBytes: number,
  fileName: string,
): Promise<Omit<ImageFacts, 'digest'>> {
  const { disks: extracted, described } = await unpack(sandbox);
  const disks: InspectedDisk[] = [];
  for (const disk of extracted) disks.push(await inspect(sandbox, disk));
  // A BIOS boots only the first disk.
  const first = disks.find(({ head }) => canBoot(head)) ?? disks.find(({ source }) => source)!;
  await writeImage(sandbox, [first, ...disks.filter((disk) => disk !== first)]);
  await using image = await openFile(join(sandbox.files, FILES.image));
  const { size: sizeBytes } = await image.stat();
  if (sizeBytes > maxBytes) throw tooLarge(maxBytes);
  const isForeign = !['qcow2', 'raw'].includes(first.source!.format) || /-flat\.vmdk/i.test(fileName);
  const hardware = hardwareOf({
    firmware: firmwareOf(first.head),
    cdrom: disks.length === 1 && isCd(first.head),
    ...(isWindows(first.head) && { osType: 'windows' }),
    ...(isForeign && WITHOUT_VIRTIO),
    ...described,
  });
  const virtualBytes = disks.reduce((sum, disk) => sum + disk.virtualBytes, 0);
  return {
    sizeBytes,
    files: 0,
    architecture: ARCHITECTURE,
    environment: [],
    disk: { ...hardware, virtualBytes, ...(disks.length > 1 && { disks: disks.length }) },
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
  fileName = '',
): Promise<{ facts: Omit<ImageFacts, 'digest'>; archive: string } | null> {
  if (!(await isMachine(upload, signal))) return null;
  const pathOf = (name: string): string => join(new Sandbox(folder, signal).files, name);
  const checkSizes = async (): Promise<void> => {
    for (const name of Object.values(FILES)) await requireWithin(pathOf(name), maxBytes);
  };
  const facts = await watched(signal, checkSizes, async (ended) => {
    const sandbox = new Sandbox(folder, ended);
    await sandbox.create(upload, FILES.upload);
    return convert(sandbox, maxBytes, fileName).catch((error: unknown) => Promise.reject(explain(error)));
  });
  return { facts, archive: pathOf(FILES.image) };
}

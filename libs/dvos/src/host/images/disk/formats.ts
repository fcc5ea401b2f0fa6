/** What the first bytes of a file tell: its format, and a disk's partition table. No file system is read. */

import { DrvsError, type GuestHardware, type Localizable, msg } from '@drvs/contracts';

/** Every function here takes this many bytes, padded with zeros. */
export const HEAD_BYTES = 64 * 1024;
const MAX_DISK_GIB = 256;
export const MAX_DISK_BYTES = MAX_DISK_GIB * 2 ** 30;
const SECTOR = 512;
const ISO_DESCRIPTOR = 32_768;
const QCOW2_DATA_FILE = 4;
const VHD_DIFFERENCING = 4;
const EFI_SYSTEM_PARTITION = '28732ac11ff8d211ba4b00a0c93ec93b';
const EFI_PARTITION_OF_MBR = 'ef';
const BOOT_CODE_BYTES = 440;
const BIOS_BOOT_PARTITION = '4861682149646f6e744e656564454649';
const MICROSOFT_RESERVED_PARTITION = '16e3c9e35c0bb84d817df92df00215ae';
const NTFS_PARTITION_OF_MBR = 0x07;
const ISO_PUBLISHER = 318;

/** As qemu-img names them. */
export type DiskFormat = 'qcow2' | 'vmdk' | 'vhdx' | 'vpc' | 'vdi' | 'raw';
const COMPRESSIONS = {
  gzip: /^1f8b/,
  xz: /^fd377a585a00/,
  zstd: /^(28b52ffd|5.2a4d18)/,
  bzip2: /^425a683.3141/,
};
export type Compression = keyof typeof COMPRESSIONS;

export const refused = (
  reason: Localizable,
  hint: Localizable = msg`Check it with \`qemu-img info\`; \`qemu-img convert -O qcow2\` makes it stand alone.`,
): DrvsError => new DrvsError('InvalidInput', msg`the disk image cannot be imported: ${reason}`, { hint });
export const truncated = (): DrvsError =>
  refused(msg`it is truncated or damaged`, msg`Export or download it again.`);
export const namesOtherFiles = (): DrvsError => refused(msg`it names a file outside itself`);
export const tooLargeDisk = (): DrvsError => refused(msg`its virtual size exceeds ${MAX_DISK_GIB} GiB`);

const hasText = (head: Buffer, at: number, text: string): boolean =>
  head.toString('latin1', at, at + text.length) === text;
const numberAt = (head: Buffer, at: number): number => Number(head.readBigUInt64LE(at));

export const compressionOf = (head: Buffer): Compression | undefined =>
  (Object.keys(COMPRESSIONS) as Compression[]).find((name) =>
    COMPRESSIONS[name].test(head.toString('hex', 0, 6)),
  );

export const isTar = (head: Buffer): boolean => hasText(head, 257, 'ustar');
export const isCd = (head: Buffer): boolean => hasText(head, ISO_DESCRIPTOR, '\x01CD001');

/** Whether the first file of a tar archive belongs to a virtual machine, and not to a root file system. */
export function isMachineArchive(head: Buffer): boolean {
  for (let at = 0; at + SECTOR <= head.length && isTar(head.subarray(at));) {
    const name = head.toString('latin1', at, at + 100).split('\0')[0]!;
    if (/^(\.\/)?(bin|boot|etc|usr|opt|var|home|root|srv)(\/|$)/.test(name)) return false;
    if (/[\0S0]/.test(head.toString('latin1', at + 156, at + 157)) && !/(^|\/)\._/.test(name))
      return /\.(ovf|mf|nvram|vmdk|vhdx?|vdi|qcow2)$|(^|\/)disk\.raw$/i.test(name);
    const bytes = Math.abs(Number.parseInt(head.toString('latin1', at + 124, at + 136), 8));
    at += SECTOR * (1 + Math.ceil(bytes / SECTOR));
  }
  return false;
}

/** @returns null for anything but a disk. @throws DrvsError for one that needs other files, before any tool opens these */
export function diskFormatOf(head: Buffer): DiskFormat | null {
  if (hasText(head, 0, 'QFI\xfb')) {
    if (head.readBigUInt64BE(8) !== 0n) throw refused(msg`it names a backing file`);
    if (head.readUInt32BE(4) >= 3 && head[79]! & QCOW2_DATA_FILE) throw refused(msg`it names a data file`);
    return 'qcow2';
  }
  if (hasText(head, 0, 'KDMV')) {
    // Without a capacity, QEMU takes the extents from the embedded descriptor.
    if (numberAt(head, 12) === 0) throw namesOtherFiles();
    const descriptor = head.toString('latin1', SECTOR).split('\0')[0]!;
    if (descriptor.includes('parentFileNameHint')) throw namesOtherFiles();
    if (/createType\s*=\s*"(monolithicSparse|streamOptimized)"/.test(descriptor)) return 'vmdk';
    throw refused(msg`it is only a part of a disk`);
  }
  if (hasText(head, 0, 'conectix')) {
    if (head.readUInt32BE(60) === VHD_DIFFERENCING) throw namesOtherFiles();
    return 'vpc';
  }
  if (hasText(head, 0, 'vhdxfile')) return 'vhdx';
  if (head.readUInt32LE(64) === 0xbeda107f) return 'vdi';
  if (isTar(head) || compressionOf(head)) return null;
  if (hasText(head, 0, 'VMA\0'))
    throw refused(msg`it is a backup of Proxmox`, msg`Unpack it with \`vma extract\`, and import its disk.`);
  if (/^createType\s*=/m.test(head.toString('latin1').split('\0')[0]!))
    throw refused(
      msg`it names a file outside itself`,
      msg`Import the file that ends in -flat.vmdk, or export the machine as an OVA.`,
    );
  return head.readUInt16BE(510) === 0x55aa || isCd(head) ? 'raw' : null;
}

/** qemu-img would read as zeros what these files lack. It notices the other cases itself. */
export function isTruncated(format: DiskFormat, head: Buffer, fileBytes: number): boolean {
  if (format === 'vdi')
    return fileBytes < head.readUInt32LE(0x158) + head.readUInt32LE(0x178) * head.readUInt32LE(0x184);
  if (format === 'raw') return fileBytes < describedBytes(head);
  if (format !== 'vmdk') return false;
  const dataBytes = fileBytes - numberAt(head, 64) * SECTOR;
  const isCompressed = head.readUInt16LE(77) !== 0;
  return dataBytes < 0 || (!isCompressed && dataBytes % (numberAt(head, 20) * SECTOR) !== 0);
}

/** Empty for a boot sector without a table. */
function mbrEntries(head: Buffer): Buffer[] {
  const entries = [446, 462, 478, 494].map((at) => head.subarray(at, at + 16));
  return entries.every(([status]) => status === 0 || status === 0x80)
    ? entries.filter((entry) => entry[4])
    : [];
}

function gptEntries(head: Buffer): Buffer[] | null {
  if (!hasText(head, SECTOR, 'EFI PART') || !mbrEntries(head).some((entry) => entry[4] === 0xee)) return null;
  const table = head.subarray(numberAt(head, SECTOR + 72) * SECTOR);
  const length = Math.min(head.readUInt32LE(SECTOR + 80), table.length >> 7);
  return Array.from({ length }, (_, nth) => table.subarray(128 * nth, 128 * (nth + 1))).filter(
    (entry) => numberAt(entry, 0) !== 0,
  );
}

/** Where the last partition, or the volume of a CD, ends. */
function describedBytes(head: Buffer): number {
  if (isCd(head)) return head.readUInt32LE(ISO_DESCRIPTOR + 80) * 2_048;
  const ends =
    gptEntries(head)?.map((entry) => numberAt(entry, 40) + 1) ??
    mbrEntries(head).map((entry) => entry.readUInt32LE(8) + entry.readUInt32LE(12));
  return SECTOR * Math.max(0, ...ends);
}

const hasBootCode = (head: Buffer): boolean =>
  head.readUInt16BE(510) === 0x55aa && head.subarray(0, BOOT_CODE_BYTES).some(Boolean);

/** A GUID for each partition of a GPT, or a byte for each of an MBR; in hex. */
const partitionTypes = (head: Buffer): string[] =>
  head.readUInt16BE(510) !== 0x55aa
    ? []
    : (gptEntries(head)?.map((entry) => entry.toString('hex', 0, 16)) ??
      mbrEntries(head).map((entry) => entry.toString('hex', 4, 5)));

/** A disk that can boot in both ways gets BIOS. @param head of the disk as a guest sees it */
export function firmwareOf(head: Buffer): GuestHardware['firmware'] {
  const types = partitionTypes(head);
  const needsUefi = types.includes(EFI_SYSTEM_PARTITION)
    ? !types.includes(BIOS_BOOT_PARTITION)
    : types.includes(EFI_PARTITION_OF_MBR) && !hasBootCode(head);
  return needsUefi && !isCd(head) ? 'uefi' : 'bios';
}

/** A disk with GRUB is taken for Linux, even if Windows is there too. */
export const isWindows = (head: Buffer): boolean =>
  isCd(head)
    ? hasText(head, ISO_DESCRIPTOR + ISO_PUBLISHER, 'MICROSOFT CORPORATION')
    : !head.subarray(0, SECTOR).includes('GRUB') &&
      (partitionTypes(head).includes(MICROSOFT_RESERVED_PARTITION) ||
        mbrEntries(head).some((entry) => entry[0] && entry[4] === NTFS_PARTITION_OF_MBR));

/** Windows writes boot code on every disk, so a partition must also be active, unless GRUB is there. */
export const canBoot = (head: Buffer): boolean =>
  firmwareOf(head) === 'uefi' ||
  (hasBootCode(head) &&
    (head.subarray(0, SECTOR).includes('GRUB') || mbrEntries(head).some(([status]) => status)));

/** A VHD of fixed size is a raw disk with a footer. */
export const isVhdFooter = (lastSector: Buffer): boolean => hasText(lastSector, 0, 'conectix');

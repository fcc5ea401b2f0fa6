/** Finds the root file system in a SIF file. The layout is that of github.com/apptainer/sif, version 01. */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';

/** The header and the descriptors must lie within this. Apptainer's take 32 KiB. */
export const SIF_HEAD_BYTES = 256 * 1_024;

const HEADER = { magic: 32, count: 88, descriptors: 96, bytes: 128 };
const DESCRIPTOR = {
  isUsed: 4,
  offset: 17,
  size: 25,
  fileSystem: 201,
  role: 205,
  architecture: 209,
  bytes: 585,
};
const PARTITION = 0x4004;
const [SQUASHFS, ENCRYPTED_SQUASHFS] = [1, 5];
const [PRIMARY, OVERLAY] = [2, 4];
const ARCHITECTURES: Record<string, string> = { x64: '02', arm64: '04' };

export const unusableSif = (why: Localizable): DrvsError =>
  new DrvsError('InvalidInput', msg`the image cannot be used: ${why}`, {
    hint: 'Use a complete SIF file with a squashfs for this architecture, as `apptainer build` makes it.',
  });

/** @param head the beginning of a file of `fileBytes`. @returns where its squashfs begins. @throws DrvsError */
export function squashfsOffsetOf(
  head: Buffer,
  fileBytes: number,
  architecture: string = process.arch,
): number {
  if (head.toString('latin1', 0, 4) === 'hsqs') return 0;
  if (
    head.length < HEADER.bytes ||
    head.toString('latin1', HEADER.magic, HEADER.magic + 10) !== 'SIF_MAGIC\0'
  )
    throw unusableSif(msg`it is not a SIF file`);
  const numberAt = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));
  const [count, first] = [numberAt(head, HEADER.count), numberAt(head, HEADER.descriptors)];
  if (first + count * DESCRIPTOR.bytes > head.length) throw unusableSif(msg`it is damaged or incomplete`);
  const partitions = Array.from({ length: count }, (_, index) =>
    head.subarray(first + index * DESCRIPTOR.bytes),
  ).filter((entry) => entry.readInt32LE(0) === PARTITION && entry[DESCRIPTOR.isUsed] === 1);
  const having = (role: number): Buffer | undefined =>
    partitions.find((entry) => entry.readInt32LE(DESCRIPTOR.role) === role);
  const root = having(PRIMARY);
  const fileSystem = root?.readInt32LE(DESCRIPTOR.fileSystem);
  if (having(OVERLAY)) throw unusableSif(msg`it has an overlay`);
  if (fileSystem === ENCRYPTED_SQUASHFS) throw unusableSif(msg`it is encrypted`);
  if (root === undefined || fileSystem !== SQUASHFS) throw unusableSif(msg`its root is not a squashfs`);
  const built = root.toString('latin1', DESCRIPTOR.architecture, DESCRIPTOR.architecture + 2);
  if (built !== '00' && built !== ARCHITECTURES[architecture])
    throw unusableSif(msg`it is for another architecture`);
  const offset = numberAt(root, DESCRIPTOR.offset);
  if (offset + numberAt(root, DESCRIPTOR.size) > fileBytes)
    throw unusableSif(msg`it is damaged or incomplete`);
  return offset;
}

/**
 * An image is one qcow2 file. If it has several disks, its first sector has the line `DRVS-DISKS SIZE SIZE…`, in bytes.
 * The disks follow in that order, each at the next multiple of LAYOUT_ALIGNMENT.
 */

export const LAYOUT_MAGIC = 'DRVS-DISKS';
export const LAYOUT_ALIGNMENT = 2 ** 20;

export function layOutDisks(sizes: readonly number[]): {
  header: string;
  offsets: number[];
  totalBytes: number;
} {
  let totalBytes = LAYOUT_ALIGNMENT;
  const offsets = sizes.map((bytes) => {
    const offset = totalBytes;
    totalBytes += Math.ceil(bytes / LAYOUT_ALIGNMENT) * LAYOUT_ALIGNMENT;
    return offset;
  });
  return { header: `${LAYOUT_MAGIC} ${sizes.join(' ')}`, offsets, totalBytes };
}

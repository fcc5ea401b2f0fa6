/** Decides, as NVIDIA's container toolkit does, whether an image's forward-compatibility library can replace the driver's. */
import { closeSync, lstatSync, openSync, readSync } from 'node:fs';

/** The library's ELF notes follow its headers. */
const HEAD_BYTES = 65_536;
/** The note `.note.cuda.fwd_compatibility`, whose JSON lists the branches of the driver that the library supports. */
const SUPPORTED_BRANCHES = /NVIDIA Corporation\0+\{[^\0]*"driver"\s*:\s*\[([\d,\s]*)\]/i;

/** @param path of the library, whose last part is not a link. The versions are such as `550.54.15`. */
export function suitsDriver(path: string, version: string, driverVersion: string): boolean {
  if (!lstatSync(path, { throwIfNoEntry: false })?.isFile()) return false;
  const branch = Number.parseInt(driverVersion, 10);
  const supported = SUPPORTED_BRANCHES.exec(headOf(path))?.[1]?.split(',').map(Number);
  // Earlier libraries have no such note.
  if (supported === undefined) return Number.parseInt(version, 10) > branch;
  return supported.includes(branch) && version.localeCompare(driverVersion, 'en', { numeric: true }) > 0;
}

function headOf(path: string): string {
  const [file, head] = [openSync(path, 'r'), Buffer.alloc(HEAD_BYTES)];
  try {
    return head.toString('latin1', 0, readSync(file, head));
  } finally {
    closeSync(file);
  }
}

import { readText } from './sysfs.js';

let isTracked: boolean | undefined;

/** Whether the kernel tracks the pages that a process writes. It then gives each new mapping the flag `sd` (proc(5)). */
export function hasSoftDirty(): boolean {
  isTracked ??= /^VmFlags:.* sd\b/m.test(readText('/proc/self/smaps') ?? '');
  return isTracked;
}

import { join } from 'node:path';
import type { Pressure } from '@drvs/contracts';
import { readText } from './sysfs.js';

const HOST = '/proc/pressure';
const RESOURCES = ['cpu', 'memory', 'io'] as const;

/** How much something waited for CPU, memory and disk on this host, by the kernel (PSI). Null where it does not say. */
export const hostPressure = (): Pressure | null => readPressure((resource) => join(HOST, resource));

/** The same of what runs in a control group. Version 2 alone counts it. */
export const groupPressure = (folder: string): Pressure | null =>
  readPressure((resource) => join(folder, `${resource}.pressure`));

function readPressure(fileOf: (resource: string) => string): Pressure | null {
  const [cpu, memory, io] = RESOURCES.map((resource) => percentOf(readText(fileOf(resource))));
  return cpu === undefined || memory === undefined || io === undefined ? null : { cpu, memory, io };
}

/** The kernel's own decaying average over ten seconds, of the time in which at least one task waited. */
function percentOf(text: string | null): number | undefined {
  const match = /^some avg10=(\d+\.\d+) /m.exec(text ?? '');
  return match === null ? undefined : Number(match[1]);
}

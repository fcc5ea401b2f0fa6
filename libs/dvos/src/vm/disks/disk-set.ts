import { guestName } from '@drvs/contracts';
import type { Qmp } from '../qemu/qmp.js';

/** Runs a shell script in a jail. @returns its output */
export type RunScript = (script: string, ...args: (string | number)[]) => Promise<string>;

/** One guest's files in the pool, as the primary or, for a stopped DRVM, an agent reaches them. */
export interface GuestDisk {
  readonly number: number;
  readonly run: RunScript;
  /** Present while the guest runs. */
  readonly qmp?: Qmp;
}

/** Paths are those inside a jail. A guest's files are this with `.qcow2`, `.firmware` and `.identity`. */
export const guestStem = (number: number): string => `/pool/home/${guestName(number)}`;
export const diskPath = (number: number): string => `${guestStem(number)}.qcow2`;

export const notFrozen = (guest: string, copy: string): string =>
  `the file systems of ${guest} could not be frozen, so ${copy} is as after a power cut`;

import { guestName, type Localizable, msg } from '@drvs/contracts';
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

/** Paths are those inside a jail. A guest's files are this with `.qcow2`, `.disk2.qcow2` and so on, `.firmware` and `.identity`. */
export const guestStem = (number: number): string => `/pool/home/${guestName(number)}`;

/** One of a guest's disks, with the names of its block nodes in QEMU. */
export interface DiskNames {
  /** Of its file, after the stem. */
  ending: string;
  node: string;
  /** What the names of its other nodes and jobs end with. */
  suffix: string;
}

export const diskNames = (count = 1): DiskNames[] =>
  Array.from({ length: count }, (_, nth) => {
    const suffix = nth === 0 ? '' : String(nth + 1);
    return { ending: nth === 0 ? '.qcow2' : `.disk${suffix}.qcow2`, node: `disk${suffix}`, suffix };
  });

export const diskPath = (number: number): string => `${guestStem(number)}.qcow2`;

/**
 * Shell functions that take a stem. `disks_of` prints the files of the disks in their order. `finish_restore` applies the
 * snapshot that the file `.restoring` names, so that an interrupted restore cannot leave disks of different instants.
 */
export const DISK_FUNCTIONS = `disks_of() {
  for file in "$1.qcow2" "$1".disk?.qcow2 "$1".disk??.qcow2; do [ ! -e "$file" ] || echo "$file"; done
}
finish_restore() {
  [ -e "$1.restoring" ] || return 0
  for file in $(disks_of "$1"); do qemu-img snapshot -a "$(cat "$1.restoring")" "$file"; done
  rm "$1.restoring"; sync /pool/home
}
`;

export const notFrozen = (guest: string, copy: Localizable): Localizable =>
  msg`the file systems of ${guest} could not be frozen, so ${copy} is as after a power cut`;

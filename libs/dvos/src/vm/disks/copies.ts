/** Copies of a guest's disk that stand alone, for an export or an image. Each waits in the pool until it is read. */

import { type DiskCopy, DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { REQUIRE_SPARE } from '../../host/pool/pool-reserve.js';
import { DISK_FUNCTIONS, type GuestDisk, guestStem, type RunScript } from './disk-set.js';

const FOLDER = '/pool/work/copies';
const MAX_COPIES = 2;
const KEPT_MINUTES = 15;
const RESPOND_WITHIN_MS = 5_000;
/** $1: the new copy. Removes those that a former primary or agent has left, and prints how many are unread then. */
const BEGIN = `mkdir -p ${FOLDER}; cd ${FOLDER}; rm -rf "$1" "$1.part"
for copy in *; do [ -n "$(find "$copy" -mmin -${KEPT_MINUTES} 2>/dev/null)" ] || rm -rf "$copy" || :; done
mkdir "$1.part"; ls -d *.part */*.qcow2 2>/dev/null | cut -d/ -f1 | sort -u | wc -l`;

export const copyFolder = (id: string): string => `${FOLDER}/${id}`;
export const removeCopy = (run: RunScript, id: string): Promise<string> =>
  run('rm -rf "$1" "$1.part"', copyFolder(id));

/** Copies the files beside the disks, and the disks too unless the guest runs. @param expected fewer disks are an error */
export async function copyFiles(
  { run, number, qmp }: GuestDisk,
  folder: string,
  expected: number,
): Promise<void> {
  const room =
    'require_spare "$2" "$(du -cB1 /dev/null $(disks_of "$1") 2>/dev/null | tail -n 1 | cut -f 1)"';
  const small = 'for file in "$1.firmware" "$1.identity"; do [ ! -e "$file" ] || cp "$file" "$2"; done';
  const disks = `[ "$(disks_of "$1" | wc -l)" -ge "$3" ] || { echo 'its disk is missing from the storage pool' >&2; exit 1; }
finish_restore "$1"; for file in $(disks_of "$1"); do qemu-img convert -f qcow2 -O qcow2 "$file" "$2/\${file##*/}"; done`;
  await run(
    `${DISK_FUNCTIONS}${REQUIRE_SPARE}true </pool/home; mkdir -p "$2"; ${room}; ${small}; ${qmp ? '' : disks}`,
    guestStem(number),
    folder,
    expected,
  );
}

type Finished = Omit<DiskCopy, 'isReady'>;

export class DiskCopies {
  readonly #copies = new Map<string, Promise<Finished>>();

  /** Begins the copy unless it has begun, and waits some seconds for it. @param fill writes the files into a folder */
  async advance(id: string, run: RunScript, fill: (folder: string) => Promise<Finished>): Promise<DiskCopy> {
    if (!this.#copies.has(id)) this.#copies.set(id, this.#make(id, run, fill));
    const finished = await within(RESPOND_WITHIN_MS, this.#copies.get(id)!);
    return { warnings: [], ...finished, isReady: finished !== undefined };
  }

  async #make(id: string, run: RunScript, fill: (folder: string) => Promise<Finished>): Promise<Finished> {
    const folder = copyFolder(id);
    const remove = (): Promise<unknown> => removeCopy(run, id).catch(logFailure('removing a copy of a disk'));
    try {
      if (Number(await run(BEGIN, folder)) > MAX_COPIES) {
        throw new DrvsError('StateConflict', msg`the DRVM has ${MAX_COPIES} exports in progress already`, {
          hint: msg`An export that is not downloaded ends after ${KEPT_MINUTES} minutes.`,
        });
      }
      const finished = await fill(`${folder}.part`);
      const files = await run('mv -T "$1.part" "$1"; ls "$1"', folder);
      return {
        ...finished,
        hasFirmware: /\.firmware$/m.test(files),
        disks: files.match(/\.qcow2$/gm)?.length,
      };
    } catch (error) {
      await remove();
      throw error;
    } finally {
      setTimeout(() => this.#copies.delete(id) && remove(), KEPT_MINUTES * 60_000).unref();
    }
  }
}

/**
 * Stored images: `<pool>/images/<digest>.<image id>.tar`. Images with one digest are hard links to one file, so the file
 * system counts its users. Only child processes touch the pool, as it may hang.
 */
import { randomUUID } from 'node:crypto';
import { DrvsError } from '@drvs/contracts';
import { type Child, startChild } from './child.js';

const MISSING = 'no such image';
/** $2: the digest; $3: the id; $4: the archive; $5: a unique name. */
const STORE = `set -e; umask 077; cd "$1"; mkdir -p images; cd images
draft=".$3.$5.part"
trap 'rm -f "$draft"' EXIT
rm -f ."$3".*.part
for same in "$2".*.tar; do cmp -s "$same" "$4" && ln "$same" "$draft" 2>/dev/null && break; done
[ -e "$draft" ] || { cp "$4" "$draft"; sync "$draft"; }
rm -f *."$3".tar
mv "$draft" "$2.$3.tar"
sync .`;
/** The newest copy: an image whose file was damaged is repaired by importing it again. */
const READ = `file=$(ls -t "$1"/images/"$2".*.tar 2>/dev/null | head -n 1)
[ -n "$file" ] && exec cat "$file"; echo '${MISSING}' >&2; exit 1`;
const REMOVE = `cd "$1" && rm -f images/*."$2".tar images/."$2".*.part`;

export const hexOf = (digest: string): string => digest.slice('sha256:'.length);

export class ImagePool {
  /** @param folder the pool's; it throws while the pool is unusable */
  constructor(private readonly folder: () => string) {}

  async store(id: string, digest: string, archive: string, signal: AbortSignal): Promise<void> {
    await this.#run(STORE, [hexOf(digest), id, archive, randomUUID()], signal).done;
  }

  /** The archive is the child's standard output. */
  read(digest: string, signal: AbortSignal): Child {
    return this.#run(READ, [hexOf(digest)], signal);
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    await this.#run(REMOVE, [id], signal).done;
  }

  #run(script: string, args: string[], signal: AbortSignal): Child {
    const pool = this.folder();
    const child = startChild('/bin/sh', ['-c', script, 'sh', pool, ...args], { signal });
    const done = child.done.catch((error: Error) => {
      signal.throwIfAborted();
      if (error.message === MISSING) {
        throw new DrvsError('NotFound', `the storage pool ${pool} has no image sha256:${args[0]}`, {
          hint: 'Import the same archive again, or use nodes with the pool that holds it.',
        });
      }
      const isFull = /No space left|quota exceeded/i.test(error.message);
      throw new DrvsError(
        isFull ? 'InsufficientResources' : 'StateConflict',
        `the images in the storage pool ${pool} cannot be used: ${error.message}`,
        { hint: isFull ? 'Free space in the pool.' : 'Check that the pool is mounted and writable.' },
      );
    });
    done.catch(() => {});
    return { process: child.process, done };
  }
}

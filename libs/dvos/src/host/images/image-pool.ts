/**
 * Stored images: `<pool>/images/<digest>.<image id>.tar`. Images with one digest are hard links to one file, so the file
 * system counts its users. Only child processes touch the pool, as it may hang.
 */
import { createHash, randomUUID } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { DrvsError, msg } from '@drvs/contracts';
import { REQUIRE_SPARE } from '../pool/pool-reserve.js';
import { type Child, startChild } from './child.js';

const MISSING = 'no such image';
/**
 * $2: the id; $3: the archive; $4: a unique name; standard input: the digest.
 * An archive of a new size equals no stored image, so it is copied while its digest is still being computed.
 */
const STORE = `${REQUIRE_SPARE}set -e; umask 077; cd "$1"; mkdir -p images; cd images
draft=".$2.$4.part"
trap 'rm -f "$draft"' EXIT
rm -f ."$2".*.part
copy() { require_spare . "$(stat -c %s "$1")"; cp "$1" "$draft"; sync "$draft"; }
[ -n "$(find . -maxdepth 1 -name '*.tar' -size "$(stat -c %s "$3")c")" ] || copy "$3"
read -r digest
for same in "$digest".*.tar; do cmp -s "$same" "$3" && ln -f "$same" "$draft" 2>/dev/null && break; done
[ -e "$draft" ] || copy "$3"
rm -f *."$2".tar
mv "$draft" "$digest.$2.tar"
sync .`;
/** The newest copy: an image whose file was damaged is repaired by importing it again. */
const READ = `file=$(ls -t "$1"/images/"$2".*.tar 2>/dev/null | head -n 1)
[ -n "$file" ] && exec cat "$file"; echo '${MISSING}' >&2; exit 1`;
const LIST = `cd "$1" && if [ -e images ]; then ls images; fi`;
/** $2: the id; the rest: its heirs. One whose own file was lost has been served by this one. */
const REMOVE = `set -e; cd "$1"; id=$2; shift 2
for file in images/*."$id".tar; do
  [ -e "$file" ] || continue
  for heir; do name="\${file%%.*}.$heir.tar"; [ -e "$name" ] || ln "$file" "$name" || cp "$file" "$name"; done
done
rm -f images/*."$id".tar images/."$id".*.part`;
const REMEDY = msg`Restore it with \`drvs backup restore DRVM --lost\`, or import the same archive again under another name.`;

const missingImage = (pool: string, digest: string): DrvsError =>
  new DrvsError('NotFound', msg`the storage pool ${pool} has no image ${digest}`, {
    hint: msg`Check that the right pool is mounted. ${REMEDY}`,
  });

export const damagedImage = (digest: string): DrvsError =>
  new DrvsError('StorageDamaged', msg`the image ${digest} is damaged in the storage pool`, { hint: REMEDY });

export const hexOf = (digest: string): string => digest.slice('sha256:'.length);

export class ImagePool {
  /** @param folder the pool's; it throws while the pool is unusable */
  constructor(private readonly folder: () => string) {}

  async store(
    id: string,
    digest: string | Promise<string>,
    archive: string,
    signal: AbortSignal,
  ): Promise<void> {
    const { process, done } = this.#run(STORE, [id, archive, randomUUID()], signal);
    try {
      process.stdin!.write(`${hexOf(await digest)}\n`);
    } finally {
      process.stdin!.end();
    }
    await done;
  }

  /** The archive is the child's standard output. */
  read(digest: string, signal: AbortSignal): Child {
    return this.#run(READ, [hexOf(digest)], signal);
  }

  /** What `take` got is the archive only if this resolves. @throws DrvsError NotFound, StorageDamaged */
  async readChecked(digest: string, take: (bytes: Buffer) => unknown, signal: AbortSignal): Promise<void> {
    const { process, done } = this.read(digest, signal);
    const hash = createHash('sha256');
    for await (const chunk of process.stdout!) {
      hash.update(chunk);
      await take(chunk);
    }
    await done;
    if (`sha256:${hash.digest('hex')}` !== digest) throw damagedImage(digest);
  }

  async isIntact(digest: string, signal: AbortSignal): Promise<boolean> {
    try {
      await this.readChecked(digest, () => {}, signal);
      return true;
    } catch (error) {
      if (['NotFound', 'StorageDamaged'].includes(DrvsError.from(error).code)) return false;
      throw error;
    }
  }

  /** @throws DrvsError NotFound */
  async require(digest: string, signal: AbortSignal): Promise<void> {
    if (!(await this.digests(signal)).has(digest)) throw missingImage(this.folder(), digest);
  }

  async digests(signal: AbortSignal): Promise<Set<string>> {
    const { process, done } = this.#run(LIST, [], signal);
    const [names] = await Promise.all([text(process.stdout!), done]);
    return new Set(Array.from(names.matchAll(/^([0-9a-f]{64})\..*\.tar$/gm), ([, hex]) => `sha256:${hex}`));
  }

  async remove(id: string, signal: AbortSignal, heirs: string[] = []): Promise<void> {
    await this.#run(REMOVE, [id, ...heirs], signal).done;
  }

  #run(script: string, args: string[], signal: AbortSignal): Child {
    const pool = this.folder();
    const child = startChild('/bin/sh', ['-c', script, 'sh', pool, ...args], { signal });
    const done = child.done.catch((error: Error) => {
      signal.throwIfAborted();
      if (error.message === MISSING) throw missingImage(pool, `sha256:${args[0]}`);
      const isFull = /No space left|quota exceeded/i.test(error.message);
      throw new DrvsError(
        isFull ? 'InsufficientResources' : 'StateConflict',
        msg`the images in the storage pool ${pool} cannot be used: ${error.message}`,
        { hint: isFull ? 'Free space in the pool.' : 'Check that the pool is mounted and writable.' },
      );
    });
    done.catch(() => {});
    return { process: child.process, done };
  }
}

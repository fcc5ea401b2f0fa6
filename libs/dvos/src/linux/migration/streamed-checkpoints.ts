/**
 * Writes and verifies stored checkpoints without holding their pages in memory (native/host/copy-pages.c). The files are those that
 * stored-checkpoints.ts describes, so every release can read them.
 */
import { mkdir, readFile, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type CheckpointFile, DrvsError, msg, SENT_FILE, STATE_FILE } from '@drvs/contracts';
import { ifMissing, type StateFolder } from '../../processes/state-folder.js';
import type { PoolShell, ScriptResult } from '../../supervisor/files/pool-shell.js';
import type { CheckpointIndex } from './stored-checkpoints.js';

const MIB = 1_048_576;
/** Exit codes of the copier. */
const [DAMAGED, ABORTED, POOL_FULL] = [3, 4, 5];

/** In each script, $1 is the copier, $2 the folder in the pool, and $3 the folder in memory. Checksums are in the order of a glob. */
const WRITE = `sums=$("$1" store "$3" "$2") && { echo "$sums" | tail -n 1 && echo "$sums" | head -n -1 | sort -k 3; } > "$2/checksums" ||
  { code=$?; rm -rf -- "$2"; exit $code; }`;
const SYNC = 'cd "$2" && sync checksums index.json . .. ../..';
const verification = (progressFile: string): string => `cd "$2" && expected=$(cat checksums) || exit 1
sums=$("$1" sum "$3/${progressFile}" state pages-*.img) || exit
[ "$sums" = "$expected" ] || exit ${DAMAGED}`;
/** Overwrites the file that the agent has allocated. */
const LOAD_STATE = `${verification(STATE_FILE)}\ncat state 1<> "$3/state"`;

export class StreamedCheckpoint {
  readonly #path: string;

  /** @param local the copier's path, and the checkpoint's folder in this node's memory */
  constructor(
    private readonly state: StateFolder,
    private readonly shell: PoolShell,
    id: string,
    private readonly local: { copier: string; folder: string },
  ) {
    this.#path = join(state.path, 'checkpoints', id);
  }

  /** Copies the pages while `dump` saves them. If the pool fails, the dump waits until the caller undoes it. */
  async write(expectedBytes: number, dump: () => Promise<CheckpointFile[]>): Promise<CheckpointFile[]> {
    await this.#requireSpace(expectedBytes);
    await this.state.guard(() => mkdir(this.#path, { recursive: true, mode: 0o700 }));
    const dumping = dump();
    const copying = this.#run(WRITE).then(async (result) => {
      // The dump's own error says why it was undone.
      if (result.code === ABORTED) await dumping;
      requireWritten(result);
    });
    return (await Promise.all([dumping, copying]))[0];
  }

  /** After `write`. Resolves when the checkpoint is durable. */
  async commit(index: CheckpointIndex): Promise<void> {
    await this.state.guard(() => writeFile(join(this.#path, 'index.json'), JSON.stringify(index)));
    requireWritten(await this.#run(SYNC));
  }

  /** Reads a checkpoint back from the storage, while its task can still run on. */
  async verify(files: readonly CheckpointFile[]): Promise<void> {
    if (await this.#isIntact(files, verification(SENT_FILE))) return;
    throw new DrvsError('StateConflict', 'the pool returned a different checkpoint than was written to it', {
      hint: 'Check the disks and servers of the storage pool, then try again.',
    });
  }

  /** Verifies all files, and copies only `state`: CRIU reads the pages from the pool. @throws DrvsError StorageDamaged */
  async loadState(files: readonly CheckpointFile[]): Promise<void> {
    if (!(await this.#isIntact(files, LOAD_STATE)))
      throw new DrvsError('StorageDamaged', 'the checkpoint is damaged: a checksum differs');
  }

  /** A read error is thrown, since it does not prove any damage. */
  async #isIntact(files: readonly CheckpointFile[], script: string): Promise<boolean> {
    const path = join(this.#path, 'checksums');
    const checksums = await this.state.guard(() => readFile(path, 'utf8').catch(ifMissing('')));
    const listed = new Set(checksums.split('\n').map((line) => line.replace(/^\d+ /, '')));
    if (!files.every(({ name, bytes }) => listed.has(`${bytes} ${name}`))) return false;
    const { code, line } = await this.#run(script);
    if (code === 0 || code === DAMAGED) return code === 0;
    throw new DrvsError('StateConflict', msg`it cannot be read from the pool: ${line}`);
  }

  async #requireSpace(bytes: number): Promise<void> {
    const { blocks, bavail, bsize } = await this.state.guard(() => statfs(this.state.path));
    // Some FUSE file systems report no size.
    if (blocks === 0 || bytes <= bavail * bsize) return;
    throw new DrvsError(
      'InsufficientResources',
      msg`its checkpoint needs ${Math.ceil(bytes / MIB)} MiB, and the pool has ${Math.floor((bavail * bsize) / MIB)} MiB free`,
      { hint: 'Free space in the storage pool, then try again.' },
    );
  }

  #run(script: string): Promise<ScriptResult> {
    return this.shell.run(script, this.local.copier, this.#path, this.local.folder);
  }
}

function requireWritten({ code, line }: ScriptResult): void {
  if (code === 0) return;
  const message = msg`it cannot be written to the pool: ${line}`;
  if (code !== POOL_FULL) throw new DrvsError('StateConflict', message);
  throw new DrvsError('InsufficientResources', message, {
    hint: 'Free space in the storage pool, then try again.',
  });
}

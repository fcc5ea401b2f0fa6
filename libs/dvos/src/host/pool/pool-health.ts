import { DrvsError, msg, type Verdict } from '@drvs/contracts';
import { POOL_MARKER, poolIdIn } from '@drvs/drvmm-core/storage';
import { nfsProblem } from './nfs-options.js';
import { runOnPool, unlessHung } from './pool-command.js';
import { poolReserveOf } from './pool-reserve.js';

export const IS_MOOSEFS = '[ -e "$(stat -c %m .)/.masterinfo" ]';
const NO_MARKER = 3;
/** The most that an inventory can report. */
const MAX_GIB = 1_000_000_000;
/**
 * statfs is never served from a client's cache, so it notices a server that is gone.
 * Prints a line with its size and type, one with the options of an NFS mount, or an empty one, and then the marker. $2: test root's rights, by a write.
 */
const PROBE = `system=$(stat -f -c '%b %a %S %T' "$1") || exit
[ -f "$1/${POOL_MARKER}" ] || exit ${NO_MARKER}
if [ "\${system##* }" = nfs ]; then
  options=$(findmnt -n -o OPTIONS -T "$1" | tail -n 1)
  [ -z "$2" ] || case $(chown 0 "$1/trash" 2>&1) in *'not permitted') options=$options,root_squash ;; esac
fi
if cd "$1" && ${IS_MOOSEFS}; then system="\${system% *} moosefs"; fi
echo "$system"
echo "$options"
head -c 4096 ${POOL_MARKER}`;

/** Whether a folder is a mounted pool that responds. At most one probe runs, however long the pool hangs. */
export class PoolHealth {
  /** The pool's id, or why it cannot be used. */
  state: string | DrvsError;
  /** What could be better about a pool that is usable. */
  warning: Verdict | undefined;
  /** Of its file system without the reserve, if that reports one. */
  sizeGiB: number | undefined;
  isMooseFs = false;
  /** What is free beyond the reserve. */
  spareBytes = 0;
  onChange: () => void = () => {};
  #probe: Promise<void> | null = null;

  constructor(private readonly path: string) {
    this.state = new DrvsError('Timeout', msg`the storage pool ${path} has not responded yet`);
  }

  /** Updates `state`. @param isThorough repeats what is otherwise tested only until the pool is usable */
  async check(isThorough = false): Promise<void> {
    if (isThorough && this.#probe !== null && typeof this.state === 'string') await this.check();
    this.#probe ??= this.#read(isThorough || typeof this.state !== 'string')
      .catch(DrvsError.from)
      .then((state) => {
        this.#probe = null;
        this.#set(state);
      });
    await unlessHung(this.path, this.#probe).catch((error: DrvsError) => this.#set(error));
  }

  async #read(testsRoot: boolean): Promise<string> {
    const { code, output, error } = await runOnPool(PROBE, this.path, testsRoot ? 'yes' : '');
    if (code === 0) {
      const [system = '', options, ...marker] = output.split('\n');
      const [blocks = 0, available = 0, blockBytes = 0] = system.split(' ').map(Number);
      const problem = options ? nfsProblem(this.path, options.split(',')) : undefined;
      if (problem?.status === 'failed')
        throw new DrvsError('StateConflict', problem.detail, { hint: problem.remedy });
      this.warning = problem;
      this.isMooseFs = system.endsWith(' moosefs');
      const reserveBytes = poolReserveOf(blocks * blockBytes);
      this.sizeGiB =
        blocks > 0 ? Math.min(MAX_GIB, Math.ceil((blocks * blockBytes - reserveBytes) / 2 ** 30)) : undefined;
      this.spareBytes = available * blockBytes - reserveBytes;
      return poolIdIn(marker.join('\n'), this.path);
    }
    if (code === NO_MARKER) {
      throw new DrvsError(
        'StateConflict',
        msg`${this.path} is not a storage pool: it has no ${POOL_MARKER}`,
        {
          hint: 'Mount the pool there. For a new pool, run the agent once with `init-pool`.',
        },
      );
    }
    throw new DrvsError('StateConflict', msg`the storage pool ${this.path} cannot be read: ${error}`, {
      hint: 'Mount the pool there.',
    });
  }

  #set(state: string | DrvsError): void {
    const isChanged = String(state) !== String(this.state);
    this.state = state;
    if (isChanged) this.onChange();
  }
}

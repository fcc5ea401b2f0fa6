/** The size of /home against its limit: read from the pool's directory quota if it has one, otherwise measured. */
import { DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { POOL_TIMEOUT_MS, unlessHung } from '../../host/pool/pool-command.js';
import { MORE_DISK_HINT } from './file-errors.js';
import type { PoolAccess } from './pool-access.js';

const MIB = 1_048_576;
const GIB = 1_024 * MIB;
const MEASURE_EVERY_MS = 20_000;
/** Measuring a large tree takes at most this part of the time. */
const MEASURING_SHARE = 1 / 20;

/** Prints the mode and the bytes. The quota's columns are the current value, the soft and the hard limit. */
const MEASURE = `cd "$1/home" || exit
if [ -e "$(stat -c %m .)/.masterinfo" ]; then
  mfsgetquota -n . 2>/dev/null | grep -E '^ *length *[|] *[0-9]+ *[|][^|]*[|] *[0-9]' | sed 's/[^|]*|/quota/' | grep . && exit
fi
echo measured $(du -sxB1 . 2>/dev/null)`;

export class HomeUsage {
  /** True when the pool itself stops writes at the limit. */
  hasQuota = false;
  usedBytes = 0;
  /** Of deleted files that are still open. The next measurement adds it. */
  deletedBytes = 0;
  #measuring: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #isWatching = false;
  #isKnown = false;

  constructor(
    private readonly access: PoolAccess,
    private readonly folder: string,
    private readonly limitGiB: () => number,
    /** For a process that cannot read all files. */
    private readonly measureAsRoot?: () => Promise<{ usedBytes: number }>,
  ) {}

  /** An empty directory takes some space too. */
  get limitBytes(): number {
    return Math.max(this.limitGiB() * GIB, MIB);
  }

  get trouble(): string | null {
    if (!this.#isWatching || this.usedBytes < this.limitBytes) return null;
    return `${this.#describe()}: ${this.hasQuota ? 'writes fail' : 'uploads and new tasks are refused'}`;
  }

  /** Undefined until it has been measured. */
  get measuredMiB(): number | undefined {
    return this.#isKnown ? Math.ceil(this.usedBytes / MIB) : undefined;
  }

  /** Measures now, and from now on periodically. */
  watch(): Promise<void> {
    this.#isWatching = true;
    return this.measure();
  }

  close(): void {
    this.#isWatching = false;
    clearTimeout(this.#timer);
  }

  measure(): Promise<void> {
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = null;
    });
    return this.#measuring;
  }

  /** Measures again. If that takes long, the last result decides. @throws DrvsError Timeout when there is none */
  async latest(): Promise<number> {
    // A measurement that is under way may have missed the latest changes.
    const measuring = Promise.resolve(this.#measuring).then(() => this.measure());
    await within(POOL_TIMEOUT_MS, measuring);
    if (this.#isKnown) return this.usedBytes;
    throw new DrvsError('Timeout', 'the size of /home has not been measured yet', {
      hint: 'Try again later. If it persists, check the storage pool.',
    });
  }

  /** Counts bytes that are about to be written. A quota needs no help. @throws DrvsError InsufficientResources */
  async reserve(bytes: number, refused: string): Promise<void> {
    const fits = (): boolean => this.hasQuota || this.usedBytes + bytes <= this.limitBytes;
    // Files may have been removed since. If measuring takes long, the last result decides.
    if (!fits()) await unlessHung(this.access.pool, this.measure()).catch(() => {});
    if (!fits()) {
      const { usedBytes, limitBytes } = this;
      throw new DrvsError('InsufficientResources', msg`${refused}: ${this.#describe()}`, {
        hint: msg`${MORE_DISK_HINT} A console still opens.`,
        details: { class: 'diskGiB', usedBytes, limitBytes },
      });
    }
    if (!this.hasQuota) this.usedBytes += bytes;
  }

  async #measure(): Promise<void> {
    clearTimeout(this.#timer);
    const startedMs = performance.now();
    // A hung pool is reported by its own probe.
    const measuring =
      this.measureAsRoot?.().then(({ usedBytes }) => ({ line: `measured ${usedBytes}` })) ??
      this.access.command(MEASURE, this.folder);
    const result = await measuring.catch(() => null);
    const [, mode, bytes] = /^(quota|measured) +(\d+)/.exec(result?.line ?? '') ?? [];
    if (bytes !== undefined)
      Object.assign(this, {
        hasQuota: this.hasQuota || mode === 'quota',
        usedBytes: Number(bytes) + this.deletedBytes,
      });
    this.#isKnown ||= bytes !== undefined;
    if (!this.#isWatching) return;
    const delayMs = bytes === undefined ? 0 : (performance.now() - startedMs) / MEASURING_SHARE;
    this.#timer = setTimeout(() => void this.measure(), Math.max(MEASURE_EVERY_MS, delayMs)).unref();
  }

  #describe(): string {
    const [used, limit] = [this.usedBytes, this.limitBytes].map((bytes) => Math.round(bytes / MIB));
    return `/home uses ${used} of its ${limit} MiB`;
  }
}

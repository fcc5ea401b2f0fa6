/** Whether this node can save and restore tasks. Only a real checkpoint tells: some releases of CRIU pass their own check and then fail. */
import { DrvsError } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import { type CriuEnvironment, environmentOf, fetchCriu, hostCriu } from './criu-programs.js';

/** A failure is remembered for this long, so that a drain does not fetch and probe once per task. */
const RETRY_AFTER_MS = 60_000;
const REMEDY = 'Install CRIU 4.2 or later on the node; its kernel needs CONFIG_CHECKPOINT_RESTORE.';

export class CriuSupport {
  /** Called when `notes` has changed. */
  onChange: () => void = () => {};
  #found: Promise<CriuEnvironment> | undefined;
  #failure: { reason: string; atMs: number } | undefined;

  /** For `drvs node show`. */
  get notes(): string[] {
    return this.#failure
      ? [`Tasks of linux DRVMs cannot migrate here: ${this.#failure.reason}. ${REMEDY}`]
      : [];
  }

  /** @param probe saves and restores a container @throws DrvsError MigrationFailed */
  require(probe: (environment: CriuEnvironment) => Promise<void>): Promise<CriuEnvironment> {
    if (this.#failure && performance.now() - this.#failure.atMs > RETRY_AFTER_MS) {
      this.#failure.atMs = Number.POSITIVE_INFINITY;
      this.#found = undefined;
    }
    this.#found ??= this.#find(probe);
    return this.#found;
  }

  async #find(probe: (environment: CriuEnvironment) => Promise<void>): Promise<CriuEnvironment> {
    const reasons: string[] = [];
    const candidates = { "the host's CRIU": async () => hostCriu(), "Debian's CRIU": fetchCriu };
    for (const [name, find] of Object.entries(candidates)) {
      try {
        const criu = await find();
        if (criu === undefined) continue;
        const environment = await environmentOf(criu);
        await probe(environment);
        this.#record(undefined);
        return environment;
      } catch (error) {
        reasons.push(`${name}: ${reasonOf(error)}`);
      }
    }
    const reason = reasons.join('; ');
    this.#record(reason);
    throw new DrvsError('MigrationFailed', `the node cannot save or restore tasks (${reason})`, {
      hint: REMEDY,
    });
  }

  #record(reason: string | undefined): void {
    const hasChanged = reason !== this.#failure?.reason;
    this.#failure = reason === undefined ? undefined : { reason, atMs: performance.now() };
    if (hasChanged) this.onChange();
  }
}

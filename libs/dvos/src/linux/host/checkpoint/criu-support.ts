/** Whether this node can save and restore tasks. Only a real checkpoint tells: some releases of CRIU pass their own check and then fail. */
import { DrvsError, type Localizable, msg, type Verdict, verdictOf } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { isComplete, reasonOf } from '@drvs/drvmm-core/host';
import { currentGeneration, generationsOf, packagedCopyOf } from '../../../host/program-generations.js';
import { type InstalledProgram } from '../../../host/programs.js';
import {
  type CriuEnvironment,
  criuBase,
  environmentOf,
  fetchCriu,
  hasCriu,
  hostCriu,
} from './criu-programs.js';

/** A failure is remembered for this long, so that a drain does not fetch and probe once per task. */
const RETRY_AFTER_MS = 60_000;
const DIAGNOSIS_MS = 10_000;
const REMEDY = msg`Install CRIU 4.2 or later on the node, or copy it from \`drvs-agent fetch-programs\`; its kernel needs CONFIG_CHECKPOINT_RESTORE.`;

type Probe = (environment: CriuEnvironment) => Promise<void>;

/** @param trial a slice's call of `CriuSupport.require`; there is none on a node without a running slice */
export async function diagnoseCriu(trial: Promise<void> | undefined, support: CriuSupport): Promise<Verdict> {
  if (trial === undefined) {
    const { failure } = support;
    if (failure) return verdictOf('failed', msg`the node cannot save or restore tasks (${failure})`, REMEDY);
    if (support.hasPassed) return verdictOf('ok', msg`a process was saved and restored`);
    return hasCriu()
      ? verdictOf('ok', msg`it has CRIU, which is tried once a linux DRVM runs there`)
      : verdictOf('warning', msg`it has no CRIU yet, and needs a Debian mirror to fetch it`, REMEDY);
  }
  const verdict = trial.then(
    () => verdictOf('ok', msg`a process in the pool was saved and restored`),
    (error: unknown) => {
      const { message, hint = REMEDY } = DrvsError.from(error).texts;
      return verdictOf('failed', message, hint);
    },
  );
  return (
    (await within(DIAGNOSIS_MS, verdict)) ??
    verdictOf('warning', msg`CRIU is still being fetched or tried`, msg`Run the checks again in a minute.`)
  );
}

export class CriuSupport {
  #found: Promise<CriuEnvironment> | undefined;
  #foundOutsidePool: Promise<CriuEnvironment> | undefined;
  /** The newest fetched CRIU at the time of the last search. */
  #generation: string | undefined;
  /** The CRIU that has passed the probe. */
  #path: string | undefined;
  #failure: { reason: string; atMs: number } | undefined;

  /** @param onChange called when `notes` has changed */
  constructor(private readonly onChange: () => void) {}

  /** Why the last probe failed. */
  get failure(): string | undefined {
    return this.#failure?.reason;
  }

  get hasPassed(): boolean {
    return this.#path !== undefined;
  }

  /** For `drvs node show`. */
  get notes(): Localizable[] {
    return this.#failure
      ? [msg`Tasks of linux DRVMs cannot migrate here: ${this.#failure.reason}. ${REMEDY}`]
      : [];
  }

  /**
   * @param probe saves and restores a container
   * @param signal aborted when the probe's slice closes, which says nothing about the node
   * @throws DrvsError MigrationFailed
   */
  require(probe: Probe, signal: AbortSignal): Promise<CriuEnvironment> {
    if (this.#failure && performance.now() - this.#failure.atMs > RETRY_AFTER_MS) {
      this.#failure.atMs = Number.POSITIVE_INFINITY;
      this.#found = undefined;
    }
    const generation = currentGeneration(criuBase());
    if (generation !== this.#generation) this.#found = undefined;
    this.#generation = generation;
    this.#found ??= this.#find(probe, signal);
    return this.#found;
  }

  /** With a probe outside the storage pool, before any slice asks. It sets `notes`, and spares the first move the probe. */
  async tryOut(probe: Probe): Promise<void> {
    if (this.#found !== undefined) return;
    this.#foundOutsidePool = this.require(probe, new AbortController().signal);
    await this.#foundOutsidePool.catch((error: unknown) => {
      if (this.#failure === undefined) throw error;
    });
  }

  /** Makes the next `require` run its own probe, unless a slice has run one. */
  forgetTryOut(): void {
    if (this.#found === this.#foundOutsidePool) this.#found = undefined;
  }

  /** The CRIU that has passed the probe. Before the probe, a fetched one counts: it is there because the host's failed. */
  async installed(): Promise<InstalledProgram | undefined> {
    const base = criuBase();
    const generation = currentGeneration(base);
    const probed = generation === this.#generation ? this.#path : undefined;
    const path = probed ?? (isComplete(generation) ? await fetchCriu() : hostCriu());
    if (path === undefined) return undefined;
    return path === hostCriu() ? { path } : { path, fetched: { base, fetchInto: fetchCriu } };
  }

  async #find(probe: Probe, signal: AbortSignal): Promise<CriuEnvironment> {
    const reasons: string[] = [];
    // A refreshed CRIU that fails on this kernel must not keep suspended tasks from resuming.
    const earlier = generationsOf(criuBase()).slice(1).filter(isComplete);
    const candidates: Record<string, () => Promise<string | undefined>> = {
      "the host's CRIU": async () => hostCriu(),
      [packagedCopyOf(criuBase()) === this.#generation ? "the package's CRIU" : "Debian's CRIU"]: fetchCriu,
      ...Object.fromEntries(earlier.map((folder) => [folder, () => fetchCriu(folder)])),
    };
    for (const [name, find] of Object.entries(candidates)) {
      try {
        const criu = await find();
        if (criu === undefined) continue;
        const environment = await environmentOf(criu);
        signal.throwIfAborted();
        await probe(environment);
        this.#path = criu;
        this.#record(undefined);
        return environment;
      } catch (error) {
        // A pool that hangs says nothing about CRIU either.
        if (signal.aborted || (error instanceof DrvsError && error.code === 'Timeout')) {
          this.#found = undefined;
          throw signal.reason ?? error;
        }
        reasons.push(`${name}: ${reasonOf(error)}`);
      }
    }
    const reason = reasons.join('; ');
    this.#record(reason);
    throw new DrvsError('MigrationFailed', msg`the node cannot save or restore tasks (${reason})`, {
      hint: REMEDY,
    });
  }

  #record(reason: string | undefined): void {
    const hasChanged = reason !== this.#failure?.reason;
    this.#failure = reason === undefined ? undefined : { reason, atMs: performance.now() };
    if (hasChanged) this.onChange();
  }
}

/**
 * Whether the node has the programs that a kind of DVOS needs. An agent from the Debian package must have run each of them.
 * One from a checkout also counts a program that it can fetch, so that `./drvs up` downloads nothing that is never used.
 */
import { statSync } from 'node:fs';
import { type Localizable, msg } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import { packagedPrograms } from './program-generations.js';
import {
  candidates,
  execute,
  isFetchable,
  type ProgramName,
  sourceOf,
  usableProgram,
  versionOf,
} from './programs.js';
import { compareVersions } from './tested-versions.js';

const RUN_TIMEOUT_MS = 30_000;

export class ProgramChecks {
  /** The copies that a program had when it last ran. */
  readonly #passed = new Map<ProgramName, string>();
  readonly #failures = new Map<ProgramName, Localizable>();

  constructor(private readonly names: readonly ProgramName[]) {}

  /** Each with its remedy. Runs nothing. */
  get obstacles(): Localizable[] {
    const failed = this.names.filter((name) => this.#failures.has(name));
    // The programs of one package have one remedy, which is said once.
    const byRemedy = Map.groupBy(failed, (name) => String(remedyOf(name)));
    return [...byRemedy.values()].map(([first]) => this.#failures.get(first!)!);
  }

  lacks(name: ProgramName): boolean {
    return this.#failures.has(name);
  }

  get isPending(): boolean {
    return this.#required().some((name) => !this.#passed.has(name) && !this.#failures.has(name));
  }

  /** Runs the programs that have not passed yet, or that have changed since. */
  async run(): Promise<void> {
    const required = this.#required();
    for (const name of this.#failures.keys()) if (!required.includes(name)) this.#failures.delete(name);
    const checks = required.map(async (name) => {
      const copies = candidates(name).map((path) => [
        path,
        statSync(path, { throwIfNoEntry: false })?.ctimeMs,
      ]);
      if (this.#passed.get(name) === copies.join()) return;
      const obstacle = await obstacleOf(name);
      this.#passed.delete(name);
      this.#failures.delete(name);
      if (obstacle === undefined) this.#passed.set(name, copies.join());
      else this.#failures.set(name, obstacle);
    });
    await Promise.all(checks);
  }

  #required(): ProgramName[] {
    // The package has the compiled programs.
    if (packagedPrograms()) return this.names.filter((name) => name !== 'cc');
    return this.names.filter((name) => !isFetchable(name));
  }
}

function remedyOf(name: ProgramName): Localizable {
  const { debian, remedy } = sourceOf(name);
  return remedy ?? msg`Install the package ${debian}.`;
}

async function obstacleOf(name: ProgramName): Promise<Localizable | undefined> {
  const { minVersion } = sourceOf(name);
  const remedy = remedyOf(name);
  const usable = await usableProgram(name);
  const path = usable ?? candidates(name)[0];
  if (path === undefined) return msg`${name} is not installed. ${remedy}`;
  try {
    if (minVersion !== undefined && usable === undefined) {
      const version = await versionOf(path);
      if (compareVersions(version, minVersion) < 0)
        return msg`${path} is version ${version}, older than ${minVersion}. ${remedy}`;
    }
    await execute(path, [name === 'ip' ? '-V' : '--version'], { timeoutMs: RUN_TIMEOUT_MS });
  } catch (error) {
    return msg`${path} cannot be executed (${reasonOf(error)}). ${remedy}`;
  }
  return usable === undefined ? msg`${path} lacks a feature that DRVS needs. ${remedy}` : undefined;
}

/**
 * The versions of software environments in the storage pool.
 *
 *     applications/environments/          tasks can enter it, but not list it
 *         <version>/                      complete, and never changed
 *         <version>.part/<version>/       an installation in progress
 */
import { join } from 'node:path';
import { DrvsError, ENVIRONMENTS_FOLDER, type EnvironmentSpec, msg } from '@drvs/contracts';
import { INSTALLER_UID } from '../images/host-users.js';
import { runOnPool, unlessHung } from '../pool/pool-command.js';
import { REQUIRE_SPARE } from '../pool/pool-reserve.js';

/** For work on all files of a version. */
const TREE_TIMEOUT_MS = 30 * 60_000;
const MISSING = 4;

const BEGIN = `mkdir -p -m 755 "\${1%/*}" && mkdir -p -m 711 "$1" && cd "$1" || exit
rm -rf --one-file-system "$2.part" && mkdir -m 700 "$2.part" && chown "$3:$3" "$2.part"`;
/** du also fails over files that vanish meanwhile, and still prints the total. */
const MEASURE = 'du -sxB1 "$1/$2.part" 2>/dev/null; true';
/** A folder of that name is left from an attempt whose response was lost, so nothing uses it. */
const PUBLISH = `cd "$1" && [ ! -L "$2.part/$2" ] && sync -f "$2.part" || exit
[ ! -e "$2" ] || mv -T "$2" "$2.part/former" || exit
mv -T "$2.part/$2" "$2" && sync .`;
const DISCARD_DRAFT = 'rm -rf --one-file-system "$1/$2.part"';
/** The rename comes first, so that no half-deleted version counts as installed. */
const DELETE = `${DISCARD_DRAFT} && { [ ! -e "$1/$2" ] || mv -T "$1/$2" "$1/$2.part"; } && ${DISCARD_DRAFT}`;
/** Opening the folder makes an NFS client notice what other nodes have put there. */
const CHECK = `[ -d "$1" ] || exit ${MISSING}; true <"$1" || exit; [ -d "$1/$2/conda-meta" ] || exit ${MISSING}`;

export class EnvironmentStore {
  readonly #folder: string;

  /** @param applications the pool's folder of applications */
  constructor(applications: string) {
    this.#folder = join(applications, ENVIRONMENTS_FOLDER);
  }

  /** @returns the folder in which the installer creates the version */
  async begin(version: string): Promise<string> {
    await this.#run(BEGIN, version, String(INSTALLER_UID));
    return join(this.#folder, `${version}.part`);
  }

  async draftBytes(version: string): Promise<number> {
    return Number.parseInt(await this.#run(MEASURE, version), 10) || 0;
  }

  /** @throws DrvsError unless that many bytes fit outside the pool's reserve */
  async requireSpare(bytes = 0): Promise<void> {
    await this.#run(`${REQUIRE_SPARE}require_spare "$1" "$2"`, String(bytes));
  }

  async publish(version: string): Promise<void> {
    await this.#run(PUBLISH, version);
  }

  async discardDraft(version: string): Promise<void> {
    await this.#run(DISCARD_DRAFT, version);
  }

  async delete(version: string): Promise<void> {
    await this.#run(DELETE, version);
  }

  async has(version: string): Promise<boolean> {
    const { code, error } = await unlessHung(this.#folder, runOnPool(CHECK, this.#folder, version));
    if (code !== 0 && code !== MISSING) throw this.#failed(error);
    return code === 0;
  }

  /** Without its environment, a task would silently run the image's programs of the same names. */
  async require({ name, version }: EnvironmentSpec): Promise<void> {
    if (version !== null && (await this.has(version))) return;
    throw new DrvsError('StateConflict', msg`the environment ${name} is not installed in the storage pool`, {
      hint: 'Wait if it is being built. Otherwise ask a teacher or an administrator to rebuild it, or to choose another.',
    });
  }

  async #run(script: string, ...args: string[]): Promise<string> {
    const running = runOnPool(script, this.#folder, ...args);
    const { code, output, error } = await unlessHung(this.#folder, running, TREE_TIMEOUT_MS);
    if (code !== 0) throw this.#failed(error);
    return output;
  }

  #failed(reason: string): DrvsError {
    return new DrvsError('StateConflict', msg`the storage pool cannot hold the environment: ${reason}`, {
      hint: 'Ask an administrator to check that the pool is writable and has room.',
    });
  }
}

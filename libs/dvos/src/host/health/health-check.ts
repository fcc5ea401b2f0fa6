/** The health check of a node. Only child processes touch its disks and devices, so one that hangs does not block the agent. */
import {
  type HealthItem,
  type HealthNeeds,
  type HealthPart,
  type Localizable,
  messageOf,
  msg,
  textFields,
} from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import type { NodeResources } from '../node-resources.js';
import { runOnPool } from '../pool/pool-command.js';
import { requireSiteFolder } from '../site-folders.js';
import type { JobHooks } from './job-hooks.js';
import type { SiteCommands } from './site-command.js';

/** A disk that is busy with the writes of jobs must not count as hung. */
const TIMEOUT_MS = 45_000;
const WRITE_AND_READ = `mkdir -p -m 700 "$1" && cd "$1" || exit
trap 'rm -f .health-check' EXIT
echo check | dd of=.health-check conv=fsync status=none && [ "$(cat .health-check)" = check ]`;
/** The driver of a GPU that has left its bus refuses to open it. */
const OPEN_ALL = 'for node; do true <"$node" || exit; done';
/** Jobs can fill a disk, which has an alert of its own. */
const FULL = /No space left|quota exceeded/i;

type Fault = Localizable | undefined;
type Checked = Pick<NodeResources, 'pool' | 'privateFolders' | 'scratchFolder' | 'findGpus'>;

export class HealthCheck {
  /** By what they check. Checks that overlap share a process, and a hung disk does not collect one each minute. */
  readonly #running = new Map<string, Promise<Fault>>();

  constructor(
    private readonly node: Checked,
    private readonly hooks: JobHooks,
    private readonly commands: SiteCommands,
    private readonly command: readonly string[] | undefined,
  ) {}

  async run(needs: HealthNeeds, isProbe: boolean): Promise<HealthItem[]> {
    const { node, command } = this;
    const checks: [HealthPart, false | undefined | Promise<Fault>][] = [
      ['pool', needs.pool && node.pool.isConfigured && node.pool.check().then(() => undefined, messageOf)],
      ['scratch', needs.scratch && this.#script(node.scratchFolder, WRITE_AND_READ, node.scratchFolder)],
      ['folders', needs.folders.length > 0 && firstOf(needs.folders.map((each) => this.#folder(each)))],
      ['gpus', needs.gpus.length > 0 && this.#gpus(needs.gpus)],
      ['command', command && this.#shared('command', () => this.commands.run(command))],
    ];
    const items: HealthItem[] = [];
    for (const [name, check] of checks) if (check) items.push(itemOf(name, await check));
    for (const [name, failure] of this.hooks.report(isProbe))
      items.push({ ...itemOf(name, failure?.cause), isOfOnePerson: failure?.isOfOnePerson });
    return items;
  }

  #folder(folder: string): Promise<Fault> {
    return requireSiteFolder(folder, this.node.privateFolders).then(() => undefined, messageOf);
  }

  #gpus(keys: readonly string[]): Promise<Fault> {
    const found = this.node.findGpus?.().gpus ?? [];
    return firstOf(
      keys.map(async (key) => {
        const nodes = found.find((gpu) => gpu.key === key)?.nodes.filter(({ isShared }) => !isShared);
        if (nodes === undefined) return msg`${key} is missing`;
        return this.#script(key, OPEN_ALL, ...nodes.map(({ hostPath }) => hostPath));
      }),
    );
  }

  async #script(subject: string, script: string, ...args: string[]): Promise<Fault> {
    const running = this.#shared(subject, async () => {
      const { code, error } = await runOnPool(script, ...args);
      return code === 0 || FULL.test(error) ? undefined : msg`${subject} cannot be used: ${error}`;
    });
    const ended = await within(
      TIMEOUT_MS,
      running.then((fault) => ({ fault })),
    );
    return ended ? ended.fault : msg`${subject} is not responding`;
  }

  #shared(key: string, check: () => Promise<Fault>): Promise<Fault> {
    return this.#running.getOrInsertComputed(key, () => check().finally(() => this.#running.delete(key)));
  }
}

const itemOf = (name: HealthPart, fault: Fault): HealthItem => ({
  name,
  passed: fault === undefined,
  ...textFields('detail', fault ?? ''),
});

const firstOf = async (checks: Promise<Fault>[]): Promise<Fault> =>
  (await Promise.all(checks)).find((fault) => fault !== undefined);

// Runs main paths on this checkout and on another commit, each with a stack of its own.
import { execFileSync, spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASES } from '../../../scripts/releases.mjs';
import { PATHS } from './main-paths.mjs';
import { freePort } from './ports.mjs';
import { Report } from './report.mjs';
import { startStack } from './stack.mjs';

const root = join(import.meta.dirname, '../../..');
/** One round and no verdicts. */
const isQuick = process.argv.includes('--quick');
/** This checkout, and the other commit. */
const SIDES = [0, 1];

class Comparison {
  report = new Report();
  missed = [];
  #stacks = [];

  constructor(commit, checkout, maxRatio) {
    this.commit = commit;
    this.checkouts = [root, checkout];
    this.maxRatio = maxRatio;
  }

  async start(side, nodes) {
    const sshPort = await freePort();
    process.env.DRVS_SSH_PORT = String(sshPort);
    this.#stacks[side] = { ...(await startStack(nodes, { checkout: this.checkouts[side] })), nodes, sshPort };
    return this.#stacks[side];
  }

  async stop(side) {
    await this.#stacks[side]?.stop();
    this.#stacks[side] = undefined;
  }

  /**
   * Gives each side such a cluster, reusing its stack where possible.
   * @param drvm the size of the `linux` DRVM `lab`, as options of `drvs drvm create`
   */
  async use({ nodes, drvm }) {
    for (const side of SIDES) {
      const last = this.#stacks[side];
      if (last?.nodes !== nodes || (last.drvm && last.drvm !== drvm)) await this.stop(side);
      const stack = this.#stacks[side] ?? (await this.start(side, nodes));
      if (stack.drvm === drvm) continue;
      await stack.rest('PUT', '/settings/rateLimits.token', { value: null });
      await stack.rest('POST', '/tenants', { name: 'bench' });
      await stack.drvs(...`drvm create lab --tenant bench --dvos linux --accounts shared ${drvm}`.split(' '));
      stack.drvm = drvm;
    }
    return this.#stacks;
  }

  /** The sides take turns at `costOf(stack, side)`, and at going first. */
  async measure(name, unit, rounds, costOf) {
    const costs = [[], []];
    for (let round = 0; round < (isQuick ? 1 : rounds); round++)
      for (const side of round % 2 === 0 ? SIDES : SIDES.toReversed())
        costs[side].push(await costOf(this.#stacks[side], side));
    this.add(name, unit, costs);
  }

  add(name, unit, [ours, peers]) {
    const row = this.report.add({
      name,
      unit,
      ours,
      peer: this.commit,
      peers,
      wanted: isQuick ? null : { most: this.maxRatio },
    });
    if (row.verdict === 'missed') this.missed.push(row);
  }
}

function refuse(message) {
  console.error(message);
  process.exit(2);
}

/** Builds are kept by hash, since a name such as HEAD moves. A release shares its build with the tests. */
function hashOf(revision) {
  const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${revision}^{commit}`];
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  if (status !== 0)
    refuse(`There is no commit "${revision}" in this clone. The last release is ${RELEASES.at(-1).commit}.`);
  return RELEASES.find(({ commit }) => stdout.startsWith(commit))?.commit ?? stdout.slice(0, 8);
}

/**
 * @param names keys of PATHS; all if empty
 * @param maxRatio the target for each of our costs, divided by the commit's
 * @returns the rows that missed the target, and the names of the paths that failed
 */
export async function compareWith(revision, names, maxRatio) {
  const unknown = names.find((name) => !Object.hasOwn(PATHS, name));
  if (unknown !== undefined)
    refuse(`There is no path ${unknown}. There are: ${Object.keys(PATHS).join(', ')}.`);
  const commit = hashOf(revision);
  const options = { cwd: root, stdio: ['ignore', 2, 2] };
  execFileSync('bash', ['test/compatibility/build-release.sh', commit], options);
  execFileSync(process.execPath, ['scripts/build.mjs', '--all', '--no-portal', '--quiet'], options);

  const comparison = new Comparison(commit, realpathSync(join(root, '.cache/releases', commit)), maxRatio);
  const stop = () => Promise.all(SIDES.map((side) => comparison.stop(side)));
  const interrupted = new Promise((resolve) => process.once('SIGINT', resolve).once('SIGTERM', resolve));
  const failed = [];
  for (const [name, path] of Object.entries(PATHS)) {
    if (names.length > 0 && !names.includes(name)) continue;
    try {
      if (await Promise.race([interrupted, path(comparison)])) await stop().then(() => process.exit(130));
    } catch (error) {
      // An older commit may lack this path. The others are still worth measuring.
      console.error(`  ${name} failed: ${error.message}`);
      failed.push(name);
    }
  }
  await stop();
  comparison.report.end();
  return { missed: comparison.missed, failed };
}

// The paths that `npm run bench -- --against COMMIT` measures. Each takes a Comparison. Every figure is a cost: less is better.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { commandsCpu, stackCpu } from './cpu-time.mjs';
import { arrayOf, NOW } from './job-scripts.mjs';
import { settleMemory } from './memory.mjs';
import { clearGaps, commandOf, takeGap } from './pause-guest.mjs';
import { timeScript } from './shell.mjs';

const isQuick = process.argv.includes('--quick');
const IDLE_MS = isQuick ? 5_000 : 60_000;
/** The time after a start that does not count as idle. */
const SETTLE_MS = isQuick ? 0 : 10_000;
const JOBS = isQuick ? 4 : 40;
const FILE_MIB = isQuick ? 8 : 256;
const FILES = isQuick ? 20 : 1_000;
const TASK_MIB = 64;
const LISTS = ['nodes', 'drvms', 'tenants', 'operations', 'events', 'drvms/lab/processes'];

const EMPTY = { nodes: 3 };
const TWO_SLICES = { nodes: 3, drvm: '--cpu 1200m --memory 2Gi --disk 4Gi --nodes node1,node2' };
const TWO_CPUS = { nodes: 1, drvm: '--cpu 2 --memory 1200Mi' };

const timed = (script) => (stack) => timeScript(stack, script);
const homeOf = async ({ folder, rest }) =>
  join(folder, 'data/pool/drvms', (await rest('GET', '/drvms/lab')).id, 'home');

/** Both stacks are measured during the same minute. */
async function idleMinute(comparison, name, cluster) {
  const stacks = await comparison.use(cluster);
  await sleep(SETTLE_MS);
  const before = stacks.map(stackCpu);
  await sleep(IDLE_MS);
  comparison.add(
    name,
    's',
    stacks.map((stack, side) => [((stackCpu(stack) - before[side]) * 60_000) / IDLE_MS]),
  );
}

/** Measures `work` with a new task on node2, which records its own pauses in `home`. */
const withTask = (work) => async (stack) => {
  const home = await homeOf(stack);
  const [program, ...args] = commandOf(TASK_MIB);
  clearGaps(home);
  const { pid } = await stack.rest('POST', '/drvms/lab/processes', { program, args, node: 'node2' });
  await takeGap(home);
  const figure = await work(stack, pid, home);
  await stack.drvs('kill', 'lab', String(pid), 'SIGKILL');
  return figure;
};

/** Paths that use the same cluster are adjacent, so that they share its stacks. */
export const PATHS = {
  async start(comparison) {
    await comparison.measure('CPU time of a three-node start', 's', 3, async (_, side) => {
      await comparison.stop(side);
      const before = commandsCpu();
      const stack = await comparison.start(side, EMPTY.nodes);
      return commandsCpu() - before + stackCpu(stack);
    });
  },

  idle: (comparison) => idleMinute(comparison, 'CPU time of an idle minute', EMPTY),

  'idle-drvm': (comparison) => idleMinute(comparison, 'CPU time of an idle minute with a DRVM', TWO_SLICES),

  async lists(comparison) {
    await comparison.use(TWO_SLICES);
    await comparison.measure(`${LISTS.length} API lists`, 'ms', 31, async (stack) => {
      const begun = performance.now();
      for (const list of LISTS) await stack.rest('GET', `/${list}`);
      return performance.now() - begun;
    });
    await comparison.measure('drvs drvm list', 's', 9, timed('drvs drvm list'));
  },

  async run(comparison) {
    await comparison.use(TWO_SLICES);
    await comparison.measure('drvs run true', 's', 9, timed('drvs run lab true'));
  },

  async ssh(comparison) {
    const options =
      '-F none -i key -o BatchMode=yes -o UserKnownHostsFile=known -o StrictHostKeyChecking=accept-new';
    const ssh = (stack) => timeScript(stack, `ssh ${options} -p ${stack.sshPort} lab@127.0.0.1 true`);
    for (const stack of await comparison.use(TWO_SLICES)) {
      await timeScript(stack, `ssh-keygen -q -t ed25519 -N '' -f key; drvs ssh-key add key.pub`);
      await ssh(stack); // Starts the login task.
    }
    await comparison.measure('ssh true', 's', 9, ssh);
  },

  async cp(comparison) {
    for (const stack of await comparison.use(TWO_SLICES)) {
      await timeScript(stack, `head -c ${FILE_MIB}M /dev/urandom >large; sync large`);
      await timeScript(stack, `mkdir tree; head -c ${4 * FILES}K large | split -b 4K - tree/`);
    }
    const copy = (source) => async (stack) => {
      const seconds = await timeScript(stack, `drvs cp ${source} lab:/home/copy`);
      await timeScript(stack, `diff ${source} "${await homeOf(stack)}/copy"; drvs run lab rm -r /home/copy`);
      return seconds;
    };
    await comparison.measure(`drvs cp of ${FILE_MIB} MiB`, 's', 3, async (stack) => {
      await settleMemory();
      return copy('large')(stack);
    });
    await comparison.measure(`drvs cp -r of ${FILES} files`, 's', 3, copy('-r tree'));
  },

  async move(comparison) {
    await comparison.use(TWO_SLICES);
    const move = withTask(async (stack, pid, home) => {
      const { id } = await stack.rest('POST', `/drvms/lab/processes/${pid}/migrate`, { to: 'node1' });
      const { result, error } = await stack.rest('GET', `/operations/${id}/wait`);
      if (!result) throw new Error(`the move failed: ${error?.message}`);
      return takeGap(home);
    });
    await comparison.measure(`pause of a moving task of ${TASK_MIB} MiB`, 'ms', 5, move);
  },

  async drain(comparison) {
    await comparison.use(TWO_SLICES);
    const drain = withTask(async (stack) => {
      const seconds = await timeScript(stack, 'drvs node drain node2');
      await stack.drvs('node', 'restore', 'node2');
      return seconds;
    });
    await comparison.measure('drain of a node with a task', 's', 3, drain);
  },

  async jobs(comparison) {
    await comparison.use(TWO_CPUS);
    await comparison.measure(`array of ${JOBS} trivial jobs`, 'ms', 3, async (stack) =>
      Number(await stack.drvs('run', 'lab', 'bash', '-ec', `${NOW}; ${arrayOf(JOBS)}`)),
    );
  },
};

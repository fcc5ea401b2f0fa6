// How the benchmarks of protocols measure: contenders take turns, round after round, each for a fixed time.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { cpus } from 'node:os';
import { median, Report } from './report.mjs';

export const CALLERS = 64;
const ROUNDS = 7;
const TURN_MS = 150;

/** Runs the parts that the command line names, else all. A part is `(report, authority) => Promise`. */
export async function runParts(parts) {
  const asked = process.argv.slice(2).filter((word) => !word.startsWith('--'));
  const unknown = asked.find((name) => !Object.hasOwn(parts, name));
  if (unknown !== undefined) {
    console.error(`There is no part ${unknown}. There are: ${Object.keys(parts).join(', ')}.`);
    process.exit(2);
  }
  const { makeAuthority } = await import('../../sim/ipc-certificates.ts');
  const authority = await makeAuthority();
  const report = new Report();
  for (const name of asked.length > 0 ? asked : Object.keys(parts)) await parts[name](report, authority);
  report.end();
}

/** Starts the named servers, gives them to `use`, and stops them. One that starts as null is not installed. */
export async function withServers(starts, use) {
  const servers = {};
  try {
    for (const [name, start] of Object.entries(starts)) {
      servers[name] = await start();
      if (servers[name] === null) console.error(`  ${name} is not installed: its rows are left out`);
    }
    await use(
      servers,
      Object.values(servers).flatMap((server) => server?.pids ?? []),
    );
  } finally {
    for (const server of Object.values(servers)) await server?.stop();
  }
}

/** Runs the module's `serve(config)` in a process that ends with this one. `answer` is what it returned. */
export async function startServer(moduleUrl, config) {
  const child = fork(new URL('./serve.mjs', import.meta.url), [moduleUrl]);
  const gone = once(child, 'exit');
  child.send(config);
  const [{ answer }] = await Promise.race([
    once(child, 'message'),
    gone.then(([code]) => Promise.reject(new Error(`${moduleUrl} ended with ${code}`))),
  ]);
  const kill = async () => {
    child.kill('SIGKILL');
    await gone;
  };
  return { child, answer, kill };
}

/** One turn: `callers` lanes each begin a `call(lane, done)` when their last is done. Rate in k/s, p50 in µs. */
function drive(callers, call) {
  return new Promise((resolve) => {
    const latencies = [];
    const startMs = performance.now();
    let calls = 0;
    let busy = callers;
    let isOver = false;
    for (let lane = 0; lane < callers; lane++) {
      let fromMs = startMs;
      const done = () => {
        calls++;
        // One lane reads the clock, which would be a good part of the fastest calls.
        if (lane === 0) {
          const nowMs = performance.now();
          latencies.push(nowMs - fromMs);
          fromMs = nowMs;
          isOver = nowMs - startMs >= TURN_MS;
        }
        if (!isOver) call(lane, done);
        else if (--busy === 0)
          resolve({ rate: calls / (performance.now() - startMs), p50: median(latencies) * 1e3 });
      };
      call(lane, done);
    }
  });
}

/** An async function of the lane, as a call for `drive`. */
export const awaited = (call) => (lane, done) => void call(lane).then(done);

function pin(pids, list) {
  for (const pid of [process.pid, ...pids])
    execFileSync('taskset', ['-a', '-c', '-p', list, String(pid)], { stdio: 'ignore' });
}

/** Latency is judged on one core: between two, waking an idle one costs more than the call. The first mode warms the compilers up. */
const MODES = {
  rate: {
    title: `${CALLERS} callers`,
    callers: CALLERS,
    figure: 'rate',
    unit: 'k/s',
    bound: 'least',
    warmUps: 8,
  },
  free: { title: 'one caller', callers: 1, figure: 'p50', unit: 'µs', bound: 'most', warmUps: 2 },
  pinned: { title: 'one caller, one core', callers: 1, figure: 'p50', unit: 'µs', bound: 'most', warmUps: 2 },
};

/**
 * Measures `ours` against each peer and reports a row for each pair.
 * @param peers by name: a call for `drive`, `{ measure(callers, turnMs) }` for one that times itself, or null
 * @param wanted by mode, then by peer: the bound of the ratio, or null for a row without a verdict
 * @param pids the other processes that take part
 */
export async function compare(report, { name, ours, peers, wanted, pids }) {
  for (const [mode, { title, callers, figure, unit, bound, warmUps }] of Object.entries(MODES)) {
    const present = Object.keys(wanted[mode] ?? {}).filter((peer) => peers[peer]);
    if (present.length === 0) continue;
    const calls = [ours, ...present.map((peer) => peers[peer])];
    const figures = calls.map(() => []);
    if (mode === 'pinned') pin(pids, '0');
    for (let round = -warmUps; round < ROUNDS; round++) {
      for (const [at, call] of calls.entries()) {
        const result = await (call.measure?.(callers, TURN_MS) ?? drive(callers, call));
        if (round >= 0) figures[at].push(result[figure]);
      }
    }
    if (mode === 'pinned') pin(pids, `0-${cpus().length - 1}`);
    for (const [at, peer] of present.entries()) {
      const limit = wanted[mode][peer];
      report.add({
        name: `${name}, ${title}`,
        unit,
        ours: figures[0],
        peer,
        peers: figures[at + 1],
        wanted: limit === null ? null : { [bound]: limit },
      });
    }
  }
}

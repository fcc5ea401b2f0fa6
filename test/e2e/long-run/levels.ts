// What an empty site holds: memory, descriptors, mounts, namespaces and files. It must not grow with the work done.
import { globSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { supervisorPidOf } from '../../support/linux-stack.js';
import { NODES } from '../busy-site/site.js';
import { rest, stack } from '../interactive/site.js';
import { DRVMS } from './administrator.js';
import { liveMiBOf } from './live-memory.js';

/** A heap keeps its size for a while after its garbage is gone. */
const MEMORY_SLACK = { factor: 1.25, MiB: 24 };
/** These relay data in large buffers, of which glibc keeps up to its trim threshold once they are free. */
const RELAYS = ['gateway', ...NODES];
const MAX_TRIM_THRESHOLD_MIB = 64;
/** Compiled code and bounded caches grow a little. */
const LIVE_SLACK_MIB = 16;
/** Pools of connections vary by a few, and so do the helpers that a supervisor starts on demand. */
const COUNT_SLACK = { descriptors: 8, processes: 4 };
/** The output of the last 1,000 tasks, the scripts of the queue's history, and one link for each change of the primary. */
const HISTORY = /^drvms\/[^/]+\/state\/(output|jobs|primary)\//;
/** The first move of a scratch disk creates this folder, which may be after the warm-up. The files in it count. */
const SCRATCH_FOLDER = /^drvms\/[^/]+\/scratch$/;

/** @returns undefined if the process has ended */
function ofProcess(read) {
  try {
    return read();
  } catch (error) {
    if (!['ENOENT', 'ESRCH'].includes(error.code)) throw error;
  }
}

const textOf = (pid, file) => readFileSync(`/proc/${pid}/${file}`, 'utf8');

/** @returns a count by name */
export async function measureLevels() {
  const levels = {};
  const count = (name, amount = 1) => (levels[name] = (levels[name] ?? 0) + amount);
  const drvms = await Promise.all(DRVMS.map((name) => rest('GET', `drvms/${name}`)));
  const named = (text) => drvms.reduce((result, { id, name }) => result.replaceAll(id, name), text);

  const servers = [
    ...(await stack.parts()).filter(({ pid }) => pid !== null),
    ...drvms.flatMap(({ id, name }) =>
      NODES.map((node) => ({ name: `a supervisor of ${name}`, pid: supervisorPidOf(stack, node, id) })),
    ),
  ];
  // Their resident memory varies by half with their garbage, which would hide a leak or look like one.
  for (const { name, pid } of servers.filter(({ name }) => ['api', ...RELAYS].includes(name)))
    levels[`live memory of ${name}`] = await liveMiBOf(pid);
  // The primary holds more than the other supervisor, and changes its node.
  const keepLargest = (name, amount) => (levels[name] = Math.max(levels[name] ?? 0, amount));
  for (const { name, pid } of servers) {
    const kib = Number(/^RssAnon:\s+(\d+)/m.exec(textOf(pid, 'status'))[1]);
    keepLargest(`memory of ${name}`, Math.round(kib / 1_024));
    keepLargest(`descriptors of ${name}`, readdirSync(`/proc/${pid}/fd`).length);
  }
  // Other tests may run beside this one.
  const isOwn = (text) => text.includes(stack.data) || named(text) !== text;
  count('mounts', textOf('self', 'mountinfo').split('\n').filter(isOwn).length);

  const namespaces = new Set();
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name)))
    ofProcess(() => {
      if (!isOwn(textOf(pid, 'cgroup'))) return;
      for (const kind of readdirSync(`/proc/${pid}/ns`))
        namespaces.add(readlinkSync(`/proc/${pid}/ns/${kind}`));
      count('processes in the DRVMs');
    });
  count('namespaces', namespaces.size);

  const pool = join(stack.data, 'pool');
  const isCounted = (path) => !HISTORY.test(path) && !SCRATCH_FOLDER.test(path);
  for (const path of globSync('**/{*,.*}', { cwd: pool }).filter(isCounted))
    count(
      `files in the pool's ${named(dirname(path))
        .split('/')
        .slice(0, 4)
        .join('/')
        .replace(/\.\d+$/, '')}`,
    );
  return levels;
}

function limitOf(name, level = 0) {
  const keptMiB = RELAYS.some((relay) => name === `memory of ${relay}`) ? MAX_TRIM_THRESHOLD_MIB : 0;
  if (name.startsWith('memory')) return level * MEMORY_SLACK.factor + MEMORY_SLACK.MiB + keptMiB;
  if (name.startsWith('live memory')) return level + LIVE_SLACK_MIB;
  return level + (COUNT_SLACK[name.split(' ')[0]] ?? 0);
}

/** @returns a line for each level that has grown */
export const growthOf = (before, after) =>
  Object.entries(after)
    .filter(([name, level]) => level > limitOf(name, before[name]))
    .map(([name, level]) => `${name}: ${before[name] ?? 0} to ${level}`);

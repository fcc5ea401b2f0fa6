// How long a colleague on a third node stalls while a task of 1 GiB moves with a file lock, beside that task's own pause.
// A private file freezes no colleague, so its row shows only the host's scheduling delays.
// Needs root and Debian's python3. --quick only checks that it runs.
import { existsSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const [MIB, ROUNDS] = process.argv.includes('--quick') ? [16, 1] : [1_024, 3];
const NODES = ['node1', 'node2', 'node3'];
/** Ten times a second, it appends the longest gap of the wall clock since its last line, in ms. */
const GUEST = `
import fcntl, os, sys, time
name, mib, path = sys.argv[1:]
memory = os.urandom(1 << 20) * int(mib)
if path: fcntl.flock(os.open(path, os.O_RDWR | os.O_CREAT, 0o666), fcntl.LOCK_EX)
gaps = open('/home/shared/' + name, 'a', 1)
last = time.time()
while True:
    longest = 0
    for _ in range(20):
        time.sleep(0.005)
        now = time.time()
        longest, last = max(longest, now - last - 0.005), now
    print(longest * 1000, file=gaps)`;
const CASES = [
  ['a private file', 'lock', { most: 0.02 }],
  ['a shared file', '/home/shared/lock', { most: 0.1 }],
];

const report = new Report();
const stack = await startStack(NODES.length);
const drvs = (line) => stack.json(...line.split(' '));

/** A token without an owner has an account of its own. */
async function startGuest(name, node, mib, path) {
  const { token } = await stack.rest('POST', '/tokens', { name, role: 'tenant-admin', tenant: 'bench' });
  const response = await fetch(`${stack.url}/api/v1/drvms/lab/processes`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ program: '/usr/bin/python3', args: ['-c', GUEST, name, String(mib), path], node }),
  });
  if (!response.ok) throw new Error(await response.text());
  const { id } = await stack.rest('GET', '/drvms/lab');
  const file = join(stack.folder, 'data/pool/drvms', id, 'home/shared', name);
  const gaps = () => readFileSync(file, 'utf8').split('\n').slice(0, -1).map(Number);
  await timeUntil('the guest runs', 60_000, () => existsSync(file));
  return {
    pid: (await response.json()).pid,
    async takeLongestGap() {
      const seen = gaps().length;
      await timeUntil('the guest reports', 60_000, () => gaps().length > seen);
      const longest = Math.max(...gaps());
      truncateSync(file);
      return longest;
    },
  };
}

try {
  await drvs('tenant create bench');
  for (const node of NODES) await drvs(`node inventory ${node} set cpu.ratio=12`);
  await drvs(
    `drvm create lab --tenant bench --dvos linux --accounts personal --nodes ${NODES} --cpu 6 --memory 6Gi`,
  );
  const colleague = await startGuest('colleague', 'node3', 0, '');
  for (const [nth, [what, path, wanted]] of CASES.entries()) {
    const holder = await startGuest(`holder${nth}`, 'node1', MIB, path);
    const [ours, peers] = [[], []];
    for (let round = 1; round <= ROUNDS; round++) {
      await colleague.takeLongestGap();
      await drvs(`migrate lab ${holder.pid} --to ${NODES[round % 2]}`);
      ours.push(await colleague.takeLongestGap());
      peers.push(await holder.takeLongestGap());
    }
    report.add({
      name: `a colleague's stall while a task moves with a lock on ${what}`,
      unit: 'ms',
      ours,
      peer: `pause at ${MIB} MiB`,
      peers,
      wanted,
    });
    await stack.rest('POST', `/drvms/lab/processes/${holder.pid}/kill`, { signal: 'KILL' });
    await stack.rest('GET', `/drvms/lab/processes/${holder.pid}/wait`);
  }
} finally {
  await stack.stop();
}
report.end();

// The pause of a mostly idle `linux` task that moves by pre-copy, against runc's stop-and-copy. It runs on the lab's site, whose
// kernel tracks written pages, so it needs what `test/vm/site.lab.test.ts` needs. Under emulation only the ratio means anything.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { soon, startSite } = await source('test/vm/site/site.ts');
const { makeAuthority } = await source('test/sim/ipc-certificates.ts');
const { ociSpec } = await source('libs/dvos/src/linux/host/oci-spec.ts');

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const MIB = 128;
const GUEST = `import itertools, os, time
memory = bytearray(os.urandom(1 << 20)) * ${MIB}
open('/tmp/ready', 'w').close()
for page in itertools.count():
    memory[page * 4096 % len(memory)] ^= 1
    time.sleep(0.1)`;
const [program, ...args] = ['/usr/bin/python3', '-c', GUEST];
const peer = async (node, command) => Number(await node.sh(`sh /tmp/peer/move.sh ${command}`));

async function startPeer(nodes) {
  const { key, certificate } = await (await makeAuthority()).issue('peer');
  const config = ociSpec({
    root: '/tmp/peer/root',
    hostname: 'peer',
    args: [program, ...args],
    env: [],
    cwd: '/',
    binds: [{ source: '/usr', destination: '/usr' }],
    firstUid: 0x0f00_0000,
    cgroupsPath: '/peer',
    memoryBytes: 1 << 26,
  });
  const files = {
    'move.sh': readFileSync(new URL('peers/runc-move.sh', import.meta.url), 'utf8'),
    'config.json': JSON.stringify(config),
    'key.pem': `${key}\n${certificate}`,
  };
  for (const node of nodes) {
    for (const [name, text] of Object.entries(files))
      await node.sh(`mkdir -p /tmp/peer; echo ${btoa(text)} | base64 -d >/tmp/peer/${name}`);
    await peer(node, 'prepare');
  }
  await peer(nodes[0], 'start');
}

const report = new Report();
await using resources = new AsyncDisposableStack();
const site = await startSite(resources);
const drvs = (line) => site.drvs(...line.split(' '));
await drvs('tenant create bench');
await drvs(
  'drvm create lab --tenant bench --dvos linux --accounts shared --nodes node1,node2 --cpu 1.8 --memory 1600Mi',
);
const { pid } = await site.rest('POST', 'drvms/lab/processes', { program, args, node: 'node1' });
await startPeer(site.nodes);
await soon(
  'it has its memory',
  async () => (await site.rest('GET', `drvms/lab/processes/${pid}`)).memoryBytes > MIB * 2 ** 20,
);
const [ours, peers] = [[], []];
for (let round = 0; round < ROUNDS; round++) {
  const [from, to] = round % 2 === 0 ? site.nodes : site.nodes.toReversed();
  const { pauseMs, rounds } = JSON.parse((await drvs(`migrate lab ${pid} --to ${to.name} --json`)).stdout);
  assert.equal(rounds, 2, 'it moved without pre-copy');
  ours.push(pauseMs);
  await peer(to, 'listen');
  const steps = [await peer(from, 'save'), await peer(from, `send ${to.address}`), await peer(to, 'restore')];
  console.error(`  runc saves, sends and restores in ${steps.join(', ')} ms`);
  peers.push(steps[0] + steps[1] + steps[2]);
}
await drvs(`kill lab ${pid}`);
report.add({
  name: `pause after a pre-copy of ${MIB} MiB, emulated`,
  unit: 'ms',
  ours,
  peer: 'runc and a TLS copy',
  peers,
  wanted: { most: 0.4 },
});
report.end();

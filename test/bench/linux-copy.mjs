// `drvs cp` into a `linux` DRVM: 1 GiB, with a shared and with personal accounts, against a bare TLS relay that syncs the
// file, and a conda environment against rsync through `drvs run`. Needs root, rsync and micromamba.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { settleMemory } from './support/memory.mjs';
import { freePort } from './support/ports.mjs';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { CLI, timeScript } from './support/shell.mjs';
import { source } from './support/source.mjs';
import { startStack } from './support/stack.mjs';

const { makeAuthority } = await source('test/sim/ipc-certificates.ts');

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const MIB = 1_024;
requirePrograms({ rsync: 'rsync', micromamba: 'micromamba' });
const report = new Report();
process.env.DRVS_LINK_PORT = String(await freePort());
const stack = await startStack(1);
const seconds = (script) => timeScript(stack, script);
const children = ['copy', 'relay', 'copy'].map((name) =>
  fork(new URL(`peers/tls-${name}.mjs`, import.meta.url)),
);
const ask = async (child, message) => child.send(message) && (await once(child, 'message'))[0];

async function compareFile(name, target, home) {
  const [sender, relay, listener] = children;
  const { key, certificate } = await (await makeAuthority()).issue('peer');
  const { port } = await ask(relay, {
    key,
    certificate,
    ...(await ask(listener, { key, certificate, into: home })),
  });
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    await settleMemory();
    ours.push(MIB / (await seconds(`drvs cp large ${target}`)));
    await seconds(`cmp large ${home}/large; rm ${home}/large`);
    await settleMemory();
    const begun = performance.now();
    await ask(sender, { port, files: [join(stack.folder, 'large')] });
    await seconds(`sync ${home}/large`);
    peers.push((MIB * 1_000) / (performance.now() - begun));
    await seconds(`rm ${home}/large`);
  }
  report.add({
    name,
    unit: 'MiB/s',
    ours,
    peer: 'a TLS relay',
    peers,
    wanted: { least: 0.7 },
  });
}

async function compareTree(home) {
  await seconds(
    'micromamba create -qy --copy -p "$PWD/env" --override-channels -c conda-forge python=3.12 numpy',
  );
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await seconds(`drvs cp -r env lab:/home/cp${round}`));
    peers.push(await seconds(`rsync -rlpt -e "$0 ${CLI} run -i" env/ lab:/home/rsync${round}`));
  }
  await seconds(`diff -r --no-dereference ${home}/cp0 ${home}/rsync0`);
  report.add({
    name: '`drvs cp -r` of a conda environment',
    unit: 's',
    ours,
    peer: 'rsync',
    peers,
    wanted: { most: 0.7 },
  });
}

async function createDrvm(name, accounts) {
  await seconds(
    `drvs drvm create ${name} --tenant bench --dvos linux --accounts ${accounts} --cpu 1 --memory 1Gi --disk 8Gi`,
  );
  return join(stack.folder, 'data/pool/drvms', (await stack.rest('GET', `/drvms/${name}`)).id, 'home');
}

try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await seconds(`head -c ${MIB}M /dev/urandom >large; sync large`);
  const shared = join(await createDrvm('group', 'personal'), 'shared');
  await compareFile('`drvs cp` of 1 GiB with personal accounts', 'group:/home/shared/', shared);
  await seconds('drvs drvm delete group --yes');
  const home = await createDrvm('lab', 'shared');
  await compareFile('`drvs cp` of 1 GiB', 'lab:/home/', home);
  if (!process.argv.includes('--files-only')) await compareTree(home);
} finally {
  for (const child of children) child.kill();
  await stack.stop();
}
report.end();

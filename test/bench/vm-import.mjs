// The import of a vmdk against a TLS copy and qemu-img, and the disk that copies of a guest take. Needs root, QEMU and OpenSSL.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { words } = await source('test/support/stack.ts');
const { startLinuxStack } = await source('test/support/linux-stack.ts');
const { program } = await source('libs/dvos/src/host/programs.ts');
const { buildDebianImage } = await source('libs/dvos/src/vm/host/pool-images.ts');

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
requirePrograms({ curl: 'curl', openssl: 'openssl' });
const report = new Report();
const stack = await startLinuxStack(1);
const cwd = join(stack.data, '..');
const drvs = (line) => stack.json(...words(line));
const sh = async (script) =>
  (await promisify(execFile)('sh', ['-ec', script, await program('qemu-img')], { cwd })).stdout;

async function seconds(work) {
  await sh('sync');
  const begun = performance.now();
  await work();
  return (performance.now() - begun) / 1_000;
}

async function compareImport(subformat, port) {
  await sh(`"$0" convert -O vmdk -o subformat=${subformat} ${await buildDebianImage()} disk.vmdk`);
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(
      await seconds(() => stack.drvsProcess(...words('image import disk disk.vmdk --tenant fisica'))),
    );
    await drvs('image delete disk --yes');
    const copy = `curl -sSf --noproxy '*' --cacert cert -T disk.vmdk https://127.0.0.1:${port}/`;
    peers.push(
      await seconds(() => sh(`${copy}; "$0" convert -f vmdk -O qcow2 received converted; sync converted`)),
    );
    await sh('rm received converted');
  }
  report.add({
    name: `import of a vmdk (${subformat})`,
    unit: 's',
    peer: 'curl and qemu-img',
    ours,
    peers,
    wanted: { most: 1.5 },
  });
}

async function compareCopies() {
  const size = '--tenant fisica --dvos vm --cpu 1 --memory 512Mi';
  await drvs(`drvm create lab ${size}`);
  // A command waits for the guest's boot.
  await stack.drvs('run', 'lab', 'true');
  await drvs('image capture prepared lab');
  await drvs('drvm stop lab --force');
  await drvs('drvm delete lab --yes');
  const usedMiB = [];
  for (let count = 1; count <= 30; count++) {
    await drvs(`drvm create copy${count} ${size} --image prepared --on-demand`);
    usedMiB.push(Number.parseInt(await sh('du -sk --exclude default.qcow2 data/pool'), 10) / 1_024);
  }
  report.add({
    name: 'pool with 30 copies of a guest before their first boot',
    unit: 'MiB',
    peer: 'one copy',
    ours: [usedMiB[29]],
    peers: [usedMiB[0]],
    wanted: { most: 1.1 },
  });
}

try {
  await sh(
    'openssl req -x509 -newkey ed25519 -nodes -subj /CN=peer -addext subjectAltName=IP:127.0.0.1 -keyout key -out cert',
  );
  const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(cwd, name)));
  await using server = createServer({ key, cert }, (request, response) =>
    pipeline(request, createWriteStream(join(cwd, 'received'), { highWaterMark: 2 ** 20 })).then(() =>
      response.end(),
    ),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  for (const subformat of ['monolithicSparse', 'streamOptimized'])
    await compareImport(subformat, server.address().port);
  if (!process.argv.includes('--imports-only')) await compareCopies();
} finally {
  await stack.stop();
}
report.end();

// The pause of a moving `linux` task as the program sees it, against `runc checkpoint`, a TLS copy and `runc restore` on
// /dev/shm, and the supervisors' peak memory. Needs root, Debian's python3 and 6 GiB of free memory. --quick only checks that it runs.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { settleMemory } from './support/memory.mjs';
import { clearGaps, commandOf, takeGap } from './support/pause-guest.mjs';
import { median, Report } from './support/report.mjs';
import { source } from './support/source.mjs';
import { startStack } from './support/stack.mjs';

const { fetchCriu } = await source('libs/dvos/src/linux/host/checkpoint/criu-programs.ts');
const { makeAuthority } = await source('test/sim/ipc-certificates.ts');
const { ociSpec } = await source('libs/dvos/src/linux/host/oci-spec.ts');
const { program } = await source('libs/dvos/src/host/programs.ts');

const isQuick = process.argv.includes('--quick');
const SIZES_MIB = isQuick ? [32, 64] : [64, 1024];
const ROUNDS = isQuick ? 1 : 3;
/** Below the uids of all DRVMs. */
const PEER_UID = 0x0f00_0000;

/** A container like a task's, without a network device or limits. */
async function startPeer() {
  const [folder, images] = ['/run', '/dev/shm'].map((parent) => mkdtempSync(join(parent, 'drvs-bench-')));
  const [root, home, from, into] = [
    join(folder, 'root'),
    join(folder, 'home'),
    join(images, 'from'),
    join(images, 'into'),
  ];
  for (const path of [folder, root, home]) {
    mkdirSync(path, { recursive: true });
    chmodSync(path, path === folder ? 0o711 : 0o777);
  }
  for (const name of ['bin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, join(root, name));
  writeFileSync(join(folder, 'criu.conf'), 'network-lock skip\n');
  const env = {
    PATH: `${dirname(await fetchCriu())}:${process.env.PATH}`,
    CRIU_CONFIG_FILE: join(folder, 'criu.conf'),
  };
  const path = await program('runc');
  const runc = (...args) =>
    execFileSync(path, ['--root', join(folder, 'state'), ...args, 'peer'], { env, stdio: 'ignore' });
  const criu = (at) => [
    '--tcp-established',
    '--file-locks',
    '--manage-cgroups-mode',
    'ignore',
    '--image-path',
    at,
  ];

  const { key, certificate } = await (await makeAuthority()).issue('peer');
  const [listener, sender] = [0, 1].map(() => fork(new URL('peers/tls-copy.mjs', import.meta.url)));
  const ask = async (child, message) => child.send(message) && (await once(child, 'message'))[0];
  const { port } = await ask(listener, { key, certificate, into });
  return {
    async start(mib) {
      const binds = [
        { source: '/usr', destination: '/usr' },
        { source: home, destination: '/home', isWritable: true },
      ];
      const container = { root, hostname: 'peer', args: commandOf(mib), env: [], cwd: '/home', binds };
      const config = ociSpec({
        ...container,
        firstUid: PEER_UID,
        cgroupsPath: `/${basename(folder)}`,
        memoryBytes: 1 << 26,
      });
      writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
      runc('delete', '--force');
      clearGaps(home);
      runc('run', '--detach', '--bundle', folder);
      await takeGap(home);
    },
    async move() {
      for (const each of [from, into]) execFileSync('mkdir', ['-m', '755', each]);
      clearGaps(home);
      runc('checkpoint', ...criu(from));
      await ask(sender, { port, files: readdirSync(from).map((name) => join(from, name)) });
      runc('restore', '--detach', '--bundle', folder, ...criu(into));
      const gap = await takeGap(home);
      for (const each of [from, into]) rmSync(each, { recursive: true });
      return gap;
    },
    stop() {
      runc('delete', '--force');
      for (const child of [listener, sender]) child.kill();
      for (const each of [folder, images]) rmSync(each, { recursive: true, force: true });
    },
  };
}

function peakMiB(node, drvmId) {
  const { pid } = JSON.parse(
    readFileSync(join(stack.folder, 'data/nodes', node, 'drvms', drvmId, 'runtime.json')),
  ).process;
  return /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1024;
}

process.umask(0o022);
const report = new Report();
const nodes = ['node1', 'node2'];
const stack = await startStack(2);
let peer;
try {
  peer = await startPeer();
  await stack.drvs('tenant', 'create', 'bench');
  const size = [
    '--cpu',
    String(Math.min(4, availableParallelism())),
    '--memory',
    '2560Mi',
    '--nodes',
    nodes.join(),
  ];
  await stack.drvs(
    'drvm',
    'create',
    'lab',
    '--tenant',
    'bench',
    '--dvos',
    'linux',
    '--accounts',
    'shared',
    ...size,
  );
  const { id } = await stack.rest('GET', '/drvms/lab');
  const home = join(stack.folder, 'data/pool/drvms', id, 'home');
  const reported = [];
  for (const mib of SIZES_MIB) {
    const [program, ...args] = commandOf(mib);
    clearGaps(home);
    const { pid } = await stack.rest('POST', '/drvms/lab/processes', { program, args, node: nodes[0] });
    await Promise.all([takeGap(home), peer.start(mib)]);
    const [ours, peers, pauses] = [[], [], []];
    for (let round = 1; round <= ROUNDS; round++) {
      await settleMemory();
      clearGaps(home);
      const operation = await stack.rest('POST', `/drvms/lab/processes/${pid}/migrate`, {
        to: nodes[round % 2],
      });
      const { result, error } = await stack.rest('GET', `/operations/${operation.id}/wait`);
      if (!result) throw new Error(`the move failed: ${error?.message}`);
      pauses.push(result.pauseMs);
      ours.push(await takeGap(home));
      await settleMemory();
      peers.push(await peer.move());
    }
    await stack.drvs('kill', 'lab', String(pid), 'SIGKILL');
    reported.push(median(pauses));
    report.add({
      name: `pause of a moving task of ${mib} MiB`,
      unit: 'ms',
      ours,
      peer: 'runc and a TLS copy',
      peers,
      wanted: { most: mib >= 1024 ? 0.8 : 1.2 },
    });
    const peak = Math.max(...nodes.map((node) => peakMiB(node, id)));
    report.add({
      name: `a supervisor's peak memory after moves of ${mib} MiB`,
      unit: 'MiB',
      ours: [peak],
      wanted: { most: 120 },
    });
  }
  const perMiB = (reported[1] - reported[0]) / (SIZES_MIB[1] - SIZES_MIB[0]);
  report.add({ name: 'pauseMsFixed', unit: 'ms', ours: [reported[0] - perMiB * SIZES_MIB[0]] });
  report.add({ name: 'pauseMsPerMiB', unit: 'ms', ours: [perMiB] });
} finally {
  peer?.stop();
  await stack.stop();
}
report.end();
process.exit(0);

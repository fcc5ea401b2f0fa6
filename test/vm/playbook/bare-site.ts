// A container for the server, three QEMU guests and an administrator's desk, in one network namespace.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Host } from '../../support/network-namespaces.js';
import { ROOT } from '../../support/stack.js';
import { addPackages } from '../guest.mjs';
import { Machine } from '../site/machine.js';
import { keepLogs } from '../site/site.js';
import { BARE_SYSTEM, buildBareDisk } from './bare-system.js';
import { Container } from './container.js';

export const DESK_ADDRESS = '10.0.2.10';
const MACHINES = { files: 20, node1: 21, node2: 22 };

export async function startBareSite(resources: AsyncDisposableStack) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-bare-'));
  resources.defer(() => rmSync(folder, { recursive: true }));
  const network = resources.adopt(await Host.start(), (host) => host.kill());
  const enter = ['nsenter', `--target=${network.pid}`, '--net'];
  const env = {
    HOME: folder,
    LC_ALL: 'C.UTF-8',
    PATH: `${folder}/bin:${dirname(process.execPath)}:${process.env.PATH}`,
  };

  /** Starts a script at the desk. `done` has its exit code and all its output. */
  function start(script: string) {
    const child = spawn(enter[0], [...enter.slice(1), 'bash', '-ec', `exec 2>&1\n${script}`], {
      cwd: folder,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text) => (output += text));
    const done = once(child, 'close').then(([code]) => ({ code, output }));
    return { done, output: () => output, interrupt: () => process.kill(-child.pid, 'SIGKILL') };
  }
  async function desk(script: string) {
    const { code, output } = await start(script).done;
    if (code !== 0) throw new Error(`desk: ${script}\n${output}`);
    return output;
  }

  mkdirSync(join(folder, 'bin'));
  const cli = `#!/bin/sh\nexec node ${ROOT}/apps/cli/dist/main.js "$@"\n`;
  writeFileSync(join(folder, 'bin/drvs'), cli, { mode: 0o755 });
  symlinkSync(join(ROOT, 'deploy/ansible'), join(folder, 'ansible'));
  await desk(`ssh-keygen -q -t ed25519 -N '' -f key; truncate -s 20G pool.img`);
  const packages = join(folder, 'packages');
  await addPackages({ output: packages });
  const publicKey = readFileSync(join(folder, 'key.pub'));
  buildBareDisk(join(folder, 'disk.img'), { packages, publicKey, numbers: Object.values(MACHINES) });

  await network.ip(
    'link set lo up',
    'link add lan up type bridge',
    `address add ${DESK_ADDRESS}/24 dev lan`,
    ...Object.keys(MACHINES).flatMap((name) => [
      `tuntap add ${name} mode tap`,
      `link set ${name} master lan up`,
    ]),
  );
  const head = resources.use(new Container(folder, 'head', '10.0.2.19', enter));
  const [files, ...nodes] = Object.entries(MACHINES).map(([name, number]) =>
    resources.use(
      new Machine(folder, name, number, [`tap,ifname=${name},script=no,downscript=no`], {
        system: BARE_SYSTEM,
        cpus: 1,
        enter,
        disks: name === 'files' ? [join(folder, 'pool.img')] : [],
        hasOwnNetwork: true,
      }),
    ),
  );
  await Promise.all([head, files, ...nodes].map((machine) => machine.untilUp()));
  resources.defer(() => keepLogs([head, files, ...nodes]));
  return { folder, enter, packages, start, desk, head, files, nodes };
}

/** Emulation can fail the burn-in check's limit on the clock, and keeps a busy agent silent for long enough to count as failed. */
export const ALLOW_FOR_EMULATION = `drvs node failures --mode off
  while drvs node list --json | grep -q '"probation": "pending"'; do sleep 5; done
  for node in node1 node2; do drvs node show $node --json | grep -q '"probation": "passed"' || drvs node accept $node; done`;

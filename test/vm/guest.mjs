// A QEMU guest with Debian's kernel, systemd and cgroup v2, under software emulation. It can reach at most one port of this machine.
// Needs root on Debian, with mmdebstrap, qemu-system-x86 and busybox. The base system is built once, in .cache/vm.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { buildPackages } from '../../scripts/package/deb.mjs';
import { standaloneNode } from '../../scripts/package/standalone-node.mjs';

process.chdir(join(import.meta.dirname, '../..'));
const DEFAULT_SYSTEM = '.cache/vm/root';
const BASE_PACKAGES = [
  ...['linux-image-cloud-amd64', 'systemd-sysv', 'dbus', 'dbus-user-session', 'zstd'],
  ...['libstdc++6', 'libatomic1', 'adduser', 'ca-certificates', 'iproute2', 'procps'],
];
const CHECK_UNIT = `[Unit]
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
WorkingDirectory=/check
Environment=HOME=/root
ExecStart=/bin/sh /check/check.sh
StandardOutput=file:/dev/ttyS0
`;
export const API_IN_GUEST = '10.0.2.100:3000';
const run = (program, ...args) => execFileSync(program, args, { stdio: 'inherit' });

/** @type {(root: string, packages: string[]) => Promise<void>} Debian with drvs-nodejs, unless the folder has it already */
export async function installSystem(root, packages) {
  if (!existsSync(root)) {
    rmSync(`${root}.new`, { recursive: true, force: true });
    mkdirSync(`${root}.new`, { recursive: true });
    const sources = ['/etc/apt/sources.list.d/debian.sources', '/etc/apt/sources.list'].find(existsSync);
    run(
      'mmdebstrap',
      '--variant=apt',
      `--include=${[...BASE_PACKAGES, ...packages]}`,
      '',
      `${root}.new`,
      sources,
    );
    renameSync(`${root}.new`, root);
  }
  if (!existsSync(join(root, 'usr/lib/drvs/node/node'))) {
    // Unpacking it takes a minute under emulation.
    const files = await addPackages({ output: join(root, 'tmp'), only: ['drvs-nodejs'] });
    run('chroot', root, 'dpkg', '-i', files['drvs-nodejs'].slice(root.length));
    rmSync(files['drvs-nodejs']);
  }
}

/** @type {(root: string, kernelOptions: string, cpus?: number) => string[]} QEMU's arguments to boot that system from its first disk */
export function bootArguments(root, kernelOptions, cpus = 2) {
  const boot = (name) => join(root, readlinkSync(join(root, name)));
  return [
    ...['-cpu', 'Nehalem', '-smp', String(cpus), '-m', '3072', '-no-reboot', '-display', 'none'],
    ...['-kernel', boot('vmlinuz'), '-initrd', boot('initrd.img')],
    ...['-append', `root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off ${kernelOptions}`],
  ];
}

/** @type {(apiPort: string) => string} a QEMU network that leads to that port of 127.0.0.1, and nowhere else */
export const networkToApi = (apiPort) =>
  `user,restrict=on,guestfwd=tcp:${API_IN_GUEST}-cmd:busybox nc 127.0.0.1 ${apiPort}`;

/** @returns {Promise<string>} an empty folder, which the guest sees as /check */
export async function prepareGuest(root = DEFAULT_SYSTEM, packages = ['postgresql', 'curl', 'jq', 'restic']) {
  await installSystem(root, packages);
  if (process.argv.includes('--image-only')) process.exit();
  const folder = join(root, 'check');
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  return folder;
}

/** @param {Omit<Parameters<typeof buildPackages>[0], 'node'>} options */
export async function addPackages(options) {
  return buildPackages({ node: await standaloneNode(), isFast: true, ...options });
}

/**
 * Boots the guest and runs a shell script in it.
 * @param {string} script it prints `ALL PASSED` last
 * @param {{ apiPort?: string, signal?: AbortSignal, system?: string }} [options] the port of 127.0.0.1 that the guest sees at API_IN_GUEST
 */
export async function runInGuest(script, { apiPort, signal, system: root = DEFAULT_SYSTEM } = {}) {
  const image = `${root}.img`;
  const texts = ['test/vm/guest-functions.sh', script].map((path) => readFileSync(path, 'utf8'));
  writeFileSync(join(root, 'check/check.sh'), texts.join('\n'));
  writeFileSync(join(root, 'etc/systemd/system/check.service'), CHECK_UNIT);
  writeFileSync(join(root, 'etc/hostname'), 'node1\n');
  writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost node1\n');
  rmSync(image, { force: true });
  run('mke2fs', '-q', '-t', 'ext4', '-d', root, image, '8G');
  const network = apiPort ? `${networkToApi(apiPort)},model=virtio-net-pci` : 'none';
  const qemu = spawn(
    'qemu-system-x86_64',
    [
      ...bootArguments(root, 'systemd.unit=check.service'),
      ...['-nic', network, '-serial', 'stdio', '-drive', `file=${image},format=raw,if=virtio,cache=unsafe`],
    ],
    { stdio: ['ignore', 'pipe', 'inherit'], signal },
  );
  let output = '';
  qemu.stdout.on('data', (bytes) => {
    output += bytes;
    process.stdout.write(bytes);
  });
  await once(qemu, 'close');
  rmSync(image, { force: true });
  if (!output.includes('ALL PASSED')) throw new Error(`${script} failed`);
}

// Runs the agent without root under systemd and cgroup v2, in a QEMU guest with Debian's kernel and no network.
// Not part of the suite. As root on Debian, with mmdebstrap and qemu-system-x86: node test/vm/cgroup-v2.mjs [--image-only]
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { standaloneNode } from '../../scripts/find-node.mjs';
import { source } from '../bench/support/source.mjs';

process.chdir(join(import.meta.dirname, '../..'));
const [root, image, log] = ['root', 'disk.img', 'console.log'].map((name) => join('.cache/vm', name));
const run = (program, ...args) => execFileSync(program, args, { stdio: 'inherit' });
const install = (from, to) => cpSync(from, join(root, to), { recursive: true, dereference: true });

if (!existsSync(root)) {
  rmSync(`${root}.new`, { recursive: true, force: true });
  mkdirSync(`${root}.new`, { recursive: true });
  const sources = ['/etc/apt/sources.list.d/debian.sources', '/etc/apt/sources.list'].find(existsSync);
  const packages = 'linux-image-cloud-amd64,systemd-sysv,dbus,dbus-user-session,libstdc++6,libatomic1,zstd';
  run('mmdebstrap', '--variant=apt', `--include=${packages}`, '', `${root}.new`, sources);
  renameSync(`${root}.new`, root);
}
if (process.argv.includes('--image-only')) process.exit();

// The guest has no API: its agent resumes a DRVM that was started here.
const { AgentWorld } = await source('apps/node-agent/src/testing/agent-process.ts');
{
  await using world = await AgentWorld.connected();
  await world.start('lab', { limits: { cpuMilli: 500, memoryMiB: 256, diskGiB: 1, networkMbps: 0 } });
  await world.kill('SIGUSR2');
  rmSync(join(root, 'var/lib/drvs'), { recursive: true, force: true });
  install(world.data, 'var/lib/drvs');
}
install(await standaloneNode(), 'usr/bin/node');
for (const path of ['apps/node-agent/dist', 'apps/node-agent/package.json', 'libs/dvos/dist'])
  install(path, join('opt/drvs', path));
// The bundle leaves pino out.
const installPackage = (name) => {
  install(join('node_modules', name), join('opt/drvs/node_modules', name));
  Object.keys(
    JSON.parse(readFileSync(join('node_modules', name, 'package.json'))).dependencies ?? {},
  ).forEach(installPackage);
};
installPackage('pino');
install('deploy/systemd', 'etc/systemd/system');
install('test/vm/cgroup-v2-guest.sh', 'check.sh');
writeFileSync(
  join(root, 'etc/systemd/system/check.service'),
  '[Unit]\nSuccessAction=poweroff-immediate\nFailureAction=poweroff-immediate\n[Service]\nExecStart=/bin/sh /check.sh\nStandardOutput=tty\n',
);
rmSync(image, { force: true });
run('mke2fs', '-q', '-t', 'ext4', '-d', root, image, '2G');
const boot = (name) => join(root, readlinkSync(join(root, name)));
run(
  'qemu-system-x86_64',
  ...['-m', '1500', '-nic', 'none', '-display', 'none', '-no-reboot', '-serial', `file:${log}`],
  ...[
    '-kernel',
    boot('vmlinuz'),
    '-initrd',
    boot('initrd.img'),
    '-drive',
    `file=${image},format=raw,if=virtio`,
  ],
  ...['-append', 'root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off systemd.unit=check.service'],
);
const output = readFileSync(log, 'utf8');
console.log(output);
process.exit(output.includes('ALL PASSED') ? 0 : 1);

// Debian 13 as an installer leaves it, with a mirror on its own disk, since the guests reach no other. It is built once, in .cache/bare.
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT, words } from '../../support/stack.js';

export const BARE_SYSTEM = join(ROOT, '.cache/bare/root');
export const SUDO_PASSWORD = 'correct-horse';
const INSTALLED = [
  'linux-image-cloud-amd64 systemd-sysv dbus udev zstd netbase iproute2 procps openssh-server sudo python3 qemu-guest-agent apparmor firewalld',
  // The site's own way to know its people.
  'sssd-ldap libnss-sss autofs',
].flatMap(words);
/** Besides what the DRVS packages depend on, and what the agent's recommends. */
const MIRRORED = [
  'ca-certificates curl ipmitool postgresql postgresql-client restic nfs-kernel-server nfs-common xfsprogs quota',
  // For several servers.
  'keepalived iputils-arping haproxy patroni python3-etcd etcd-server etcd-client openssl',
].flatMap(words);

const run = (program, ...args) =>
  execFileSync(program, args, {
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
    maxBuffer: 64 << 20,
  });
const inside = (script) => run('chroot', BARE_SYSTEM, 'sh', '-ec', script);
const write = (path, text) => writeFileSync(join(BARE_SYSTEM, path), text);

function install() {
  const mirror = run('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian').split('\n')[0];
  const draft = `${BARE_SYSTEM}.new`;
  rmSync(draft, { recursive: true, force: true });
  mkdirSync(draft, { recursive: true });
  run(
    'mmdebstrap',
    ...['--quiet', '--variant=apt', '--keyring=/usr/share/keyrings/debian-archive-keyring.gpg'],
    ...[`--include=${INSTALLED}`, 'trixie', draft, `deb ${mirror} trixie main`],
  );
  renameSync(join(draft, 'etc/apt/sources.list'), join(draft, 'etc/apt/debian.list'));
  run('chroot', draft, 'useradd', '--create-home', '--groups', 'sudo', 'admin');
  renameSync(draft, BARE_SYSTEM);
}

function fillMirror(packages: string) {
  run('cp', ...globSync(`${packages}/*.deb`), join(BARE_SYSTEM, 'tmp'));
  const recommended = run(
    'dpkg-deb',
    '--field',
    ...globSync(`${packages}/drvs-agent_*`),
    'Recommends',
  ).trim();
  write('etc/resolv.conf', readFileSync('/etc/resolv.conf'));
  const apt = `apt-get -qq -o Dir::Etc::SourceList=debian.list -o Dir::State::Lists=/srv/lists -o Dir::Cache::Archives=/srv/mirror`;
  inside(`mkdir -p /srv/lists/partial /srv/mirror/partial; ${apt} update
    ${apt} install --download-only --no-install-recommends ${MIRRORED.join(' ')} ${recommended.replaceAll(',', '')} /tmp/*.deb
    rm -r /tmp/*.deb /srv/lists /srv/mirror/partial /etc/resolv.conf; rm -f /srv/mirror/drvs*`);
  const index = run('sh', '-ec', 'cd "$0"; dpkg-scanpackages . 2>/dev/null', join(BARE_SYSTEM, 'srv/mirror'));
  write('srv/mirror/Packages', index);
  write('etc/apt/sources.list', 'deb [trusted=yes] file:/srv/mirror ./\n');
  // Debian's libraries take ten minutes to unpack under emulation.
  const libraries = [...index.matchAll(/^Package: ((?:lib|perl).*)$/gm)].map(([, name]) => name);
  inside(`apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends ${libraries.join(' ')}
    rm -r /var/lib/apt/lists/*`);
}

/** Lets `admin` sign in with the key, and fills the mirror for the packages in that folder. */
export function prepareBareSystem(packages: string, publicKey: Buffer) {
  if (!existsSync(BARE_SYSTEM)) install();
  fillMirror(packages);
  inside(
    `echo admin:${SUDO_PASSWORD} | chpasswd --crypt-method SHA256; install -d -o admin /home/admin/.ssh; rm -f /etc/hostname`,
  );
  run('systemctl', '--root', BARE_SYSTEM, '--quiet', 'enable', 'systemd-networkd');
  run('systemctl', '--root', BARE_SYSTEM, '--quiet', 'disable', 'sssd', 'autofs');
  write('home/admin/.ssh/authorized_keys', publicKey);
}

/** Copies the prepared system to a disk for guests. @param numbers the last parts of the machines' addresses */
export function buildBareDisk(image: string, numbers: number[]) {
  for (const number of numbers)
    write(
      `etc/systemd/network/${number}.network`,
      `[Match]\nMACAddress=52:54:00:00:00:${number}\n[Network]\nAddress=10.0.2.${number}/24\n`,
    );
  // QEMU loads the initrd from outside the disk, and building another takes ten minutes.
  write('etc/initramfs-tools/update-initramfs.conf', 'update_initramfs=no\n');
  // Under emulation on a busy host, udev needs longer than the default of 90 s.
  mkdirSync(join(BARE_SYSTEM, 'etc/systemd/system.conf.d'), { recursive: true });
  write(
    'etc/systemd/system.conf.d/slow.conf',
    '[Manager]\nDefaultDeviceTimeoutSec=600\nDefaultTimeoutStartSec=600\n',
  );
  run('mke2fs', '-q', '-t', 'ext4', '-d', BARE_SYSTEM, image, '16G');
}

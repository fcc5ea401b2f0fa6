// The disk from which all machines of the site boot. Its system is built once, in .cache/site.
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandOf } from '@drvs/drvmm-core/host';
import { installApplication } from '../../../libs/dvos/src/supervisor/host/application-store.js';
import { ROOT, words } from '../../support/stack.js';
import { addPackages, installSystem } from '../guest.mjs';

export const SYSTEM = join(ROOT, '.cache/site/root');
/** With QEMU in place of the scientific software. */
export const GUEST_SYSTEM = join(ROOT, '.cache/site/guests');
const PACKAGES = [
  'qemu-guest-agent nfs-kernel-server nftables slirp4netns gcc libc6-dev squashfs-tools quota e2fsprogs',
  'lmod python3-matplotlib texlive-latex-base default-jre-headless r-base-core',
].flatMap(words);
/** $1: the folder that the server exports; $2: conda; $3: a source. Conda's packages remember their path. */
const INSTALL_MPI = `mount -t tmpfs tmpfs /srv; mount --mkdir --bind "$1" /srv/software; cd /srv/software; rm -rf openmpi
"$2" create --yes --quiet --copy -p $PWD/openmpi --override-channels -c conda-forge openmpi=5
OMPI_CC=gcc openmpi/bin/mpicc -O2 -o openmpi/bin/mpi-squares "$3"
mkdir -p modules/openmpi; echo 'prepend_path("PATH", "/srv/software/openmpi/bin")' >modules/openmpi/5.lua`;

const run = (program, ...args) =>
  execFileSync(program, args, { stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8' });

async function installWithSoftware() {
  await installSystem(SYSTEM, PACKAGES);
  const software = join(SYSTEM, 'export/software');
  mkdirSync(software, { recursive: true });
  if (!existsSync(join(software, 'modules'))) {
    const args = [
      software,
      commandOf('micromamba', 'mamba', 'conda'),
      join(ROOT, 'test/support/mpi-squares.c'),
    ];
    run('unshare', '--mount', 'sh', '-ec', INSTALL_MPI, 'sh', ...args);
  }
  writeFileSync(join(SYSTEM, 'etc/lmod/modulespath'), '/srv/software/modules\n');
}

/** Before `buildDisk`. The file server then has them in /export/applications. */
export async function addApplications() {
  await installWithSoftware();
  const applications = join(SYSTEM, 'export/applications');
  mkdirSync(applications, { recursive: true });
  await installApplication(applications, 'jupyterlab');
}

export async function buildDisk(image: string, system = SYSTEM) {
  if (system === SYSTEM) await installWithSoftware();
  else
    await installSystem(
      system,
      words('qemu-guest-agent nfs-kernel-server nftables gcc libc6-dev qemu-system-x86 qemu-utils'),
    );
  mkdirSync(join(system, 'export/software'), { recursive: true });
  run('systemctl', '--root', system, '--quiet', 'disable', 'nfs-server');

  // The guests reach no mirror, so they get their programs as an air-gapped site does.
  const programs = run(process.execPath, join(ROOT, 'apps/node-agent/dist/main.js'), 'fetch-programs').trim();
  for (const path of [programs, 'packages']) rmSync(join(system, path), { recursive: true, force: true });
  mkdirSync(join(system, programs), { recursive: true, mode: 0o700 });
  run('cp', '-a', ...globSync(`${programs}/{runc,criu,drvs,wireguard}*`), join(system, programs));
  await addPackages({ output: join(system, 'packages'), only: ['drvs-agent'] });
  run('mke2fs', '-q', '-t', 'ext4', '-d', system, image, '16G');
}

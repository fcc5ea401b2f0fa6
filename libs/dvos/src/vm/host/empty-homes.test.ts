import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { describeWith } from '../../../../../test/support/requirements.js';
import { program } from '../../host/programs.js';
import { emptyHomes } from './empty-homes.js';

let folder: string;
let env: NodeJS.ProcessEnv;
const run = async (script, ...args) =>
  execFileSync('sh', ['-ec', script, 'sh', ...args], { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });

const TREE = `mkdir -p root/etc root/opt root/root root/home/.ssh root/home/ubuntu/a/b
echo 'ubuntu:x:1000:1000::/home/ubuntu:/bin/sh' >root/etc/passwd
printf '%s\\n' '/dev/vda1 / ext4 defaults 0 1' 'tmpfs /tmp tmpfs' '/dev/vdb /var/lib/mysql ext4' >root/etc/fstab
echo program >root/opt/tool; ln root/opt/tool root/home/.ssh/linked; ln -s /opt root/home/SECRET-link
for file in home/.ssh/key home/ubuntu/a/b/SECRET-name 'home/two
lines' root/.bash_history opt/deleted; do echo SECRET-content >"root/$file"; done`;
/** The file system begins at this byte, in a partition unless that is 0. */
const disk = (offset) => `truncate -s 32M disk.raw
${offset ? `printf '\\0\\0\\0\\0\\203\\0\\0\\0\\0\\10\\0\\0\\0\\360\\0\\0' | dd of=disk.raw bs=1 seek=446 conv=notrunc; printf '\\125\\252' | dd of=disk.raw bs=1 seek=510 conv=notrunc` : ''}
mke2fs -q -F -t ext4 -E offset=${offset},nodiscard -d root disk.raw 30M
debugfs -w -R 'rm /opt/deleted' 'disk.raw?offset=${offset}'
qemu-img convert -O qcow2 disk.raw guest1.qcow2`;

describeWith('qemu')('Emptying the homes in the copy of a disk', () => {
  beforeEach(async () => {
    env = { PATH: `${dirname(await program('qemu-img'))}:/usr/bin:/bin:/usr/sbin:/sbin` };
    folder = mkdtempSync(join(tmpdir(), 'drvs-homes-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  test.each([0, 2 ** 20])('leaves no byte of them or of deleted files, at offset %d', async (offset) => {
    await run(`${TREE}\n${disk(offset)}`);
    expect(readFileSync(join(folder, 'disk.raw')).includes('SECRET')).toBe(true);
    expect(await emptyHomes(run, join(folder, 'guest1'))).toBe(true);
    const volume = `'result.raw?offset=${offset}'`;
    await run(`qemu-img convert -O raw guest1.qcow2 result.raw; e2fsck -fn ${volume}`);
    expect(readFileSync(join(folder, 'result.raw')).includes('SECRET')).toBe(false);
    const listing = `mkdir out; debugfs -R 'rdump / out' ${volume}; cd out; find . -mindepth 1 | sort | xargs; cat opt/tool`;
    expect(await run(listing)).toBe(
      './etc ./etc/fstab ./etc/passwd ./home ./home/ubuntu ./lost+found ./opt ./opt/tool ./root\nprogram\n',
    );
  });

  test.each([1_024, 4_096])(
    'zeroes swap and unwritten blocks, with blocks of %d bytes',
    async (block) => {
      await run(`${TREE}
      swap() { yes SECRET-memory | head -c 2M >$1; mkswap -q -L kept $1; }
      swap root/swapfile; swap partition; swap whole; mkdir data; swap data/unlisted
      printf 'SWAPSPACE2S1SUSPEND\\0' | dd of=partition bs=1 seek=4076 conv=notrunc
      printf '/swapfile none swap sw\\n LABEL=kept\\tnone swap\\n#/old none swap\\n' >>root/etc/fstab
      yes SECRET-deleted | head -c 1M >root/opt/deleted; yes content | head -c 1M >root/opt/large; : >root/opt/reserved
      mke2fs -q -t ext4 -b ${block} -d root first 16M; mke2fs -q -t ext3 -b ${block} -d data data.raw 12M
      printf 'rm /opt/deleted\\nfallocate /opt/reserved 0 ${(6 * 2 ** 20) / block}\\n' | debugfs -w -f - first
      truncate -s 1M disk.raw; cat first partition >>disk.raw
      printf '\\0\\0\\0\\0\\203\\0\\0\\0\\0\\10\\0\\0\\0\\200\\0\\0\\0\\0\\0\\0\\202\\0\\0\\0\\0\\210\\0\\0\\0\\20\\0\\0' | dd of=disk.raw bs=1 seek=446 conv=notrunc
      printf '\\125\\252' | dd of=disk.raw bs=1 seek=510 conv=notrunc
      qemu-img convert -O qcow2 disk.raw guest1.qcow2
      qemu-img convert -O qcow2 data.raw guest1.disk2.qcow2; qemu-img convert -O qcow2 whole guest1.disk3.qcow2`);
      expect(await emptyHomes(run, join(folder, 'guest1'))).toBe(true);
      const results = ['guest1', 'guest1.disk2', 'guest1.disk3'];
      await run('for name; do qemu-img convert $name.qcow2 $name; done', ...results);
      expect(results.filter((name) => readFileSync(join(folder, name)).includes('SECRET'))).toEqual([]);
      const headers = `volume='guest1?offset=1048576'; e2fsck -fn $volume >&2; e2fsck -fn guest1.disk2 >&2
      debugfs -R 'cat /opt/large' $volume | cmp - root/opt/large
      debugfs -R 'dump /swapfile one' $volume; debugfs -R 'dump /unlisted two' guest1.disk2; tail -c 2M guest1 >three
      for file in one two three guest1.disk3; do blkid -p -o value -s LABEL -s TYPE $file | xargs; done`;
      expect(await run(headers)).toBe('kept swap\n'.repeat(4));
    },
    60_000,
  );

  test.each([
    ['its swap cannot be found', `${TREE}\necho '/dev/vg/swap none swap sw' >>root/etc/fstab\n${disk(0)}`],
    [
      '/home is mounted from elsewhere',
      `${TREE}\necho '/dev/vg/home /home xfs' >>root/etc/fstab\n${disk(0)}`,
    ],
    ...['/tmp', '/var', '/var/log/'].map((path) => [
      `${path} is a partition`,
      `${TREE}\necho '/dev/vda2 ${path} ext4 defaults' >>root/etc/fstab\n${disk(0)}`,
    ]),
    ['no root file system can be read', 'qemu-img create -f qcow2 guest1.qcow2 8M'],
  ])('reports a failure if %s', async (_, script) => {
    await run(script);
    expect(await emptyHomes(run, join(folder, 'guest1'))).toBe(false);
  });
});

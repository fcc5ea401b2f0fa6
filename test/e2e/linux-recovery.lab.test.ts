import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { Restic } from '../../apps/api/src/backups/repository/restic.js';
import { backupIdOf, isManifest } from '../../apps/api/src/backups/repository/stored-backup.js';
import { putFile, succeed } from '../support/drvm-files.js';
import { symlink, tarOf } from '../support/image-archives.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { type Stack, untilRunning, words } from '../support/stack.js';

jest.setTimeout(600_000);

describeAsRoot('Backups on real nodes', () =>
  describeWith(
    'busybox',
    'cc',
    'restic',
  )('with a pool', () => {
    let stack: Stack;
    const imageCheck = async () =>
      (await stack.rest('POST', 'diagnosis', {})).body.findings.find(({ check }) => check === 'images');

    beforeAll(async () => {
      stack = await startLinuxStack(1);
    });
    afterAll(() => stack?.stop());

    it('bring back a linux DRVM and its image when only the repository is left', async () => {
      const archive = join(dirname(stack.data), 'base.tar');
      const applets = words('sh cat').map((name) => [`bin/${name}`, symlink('/bin/busybox')]);
      const busybox = { content: readFileSync('/bin/busybox'), mode: 0o755 };
      writeFileSync(
        archive,
        await tarOf([
          ['bin/busybox', busybox],
          ['motd', 'image\n'],
          ['ballast', randomBytes(20_000_000)],
          ...applets,
        ]),
      );
      await stack.json('image', 'import', 'base', archive, '--tenant', 'fisica');
      await succeed(stack, 'drvms', {
        name: 'lab',
        tenant: 'fisica',
        dvos: 'linux',
        accounts: 'shared',
        image: 'base',
        cpu: 0.5,
        memoryMiB: 384,
      });
      await putFile(stack, 'lab', '/home/thesis', 'home\n');
      await stack.json(...words('backup create --all --verify'));
      const newest = await stack.json(...words('backup create --all'));
      const location = `${stack.data}-backups`;
      const snapshots = await new Restic('restic', { location }, new AbortController().signal).snapshots();
      /** Damages the archive or the manifest of a newest backup; a second call repairs it. */
      const flipBit = (kind: string, isOfManifest: boolean) => {
        const { id } = newest.find((backup) => backup.kind === kind);
        const found = snapshots.find((each) => backupIdOf(each) === id && isManifest(each) === isOfManifest);
        const path = join(location, 'snapshots', found.id);
        const bytes = readFileSync(path);
        bytes[0] ^= 1;
        writeFileSync(path, bytes);
      };

      await stack.drvs(...words('down --purge --yes --data'), stack.data);
      const up = words(`up --detach --no-portal --port ${new URL(stack.url).port} --data`);
      const restore = () => stack.drvs(...up, stack.data, '--restore', location);
      flipBit('control-plane', true);
      expect(await restore()).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/cannot read 1 of[\s\S]*add --backup/),
      });
      flipBit('control-plane', true);
      flipBit('drvm', false);
      expect(await restore()).toMatchObject({ code: 0 });
      expect(await imageCheck()).toMatchObject({
        status: 'failed',
        remedy: expect.stringContaining('--lost'),
      });
      expect(await stack.drvs(...words('backup restore --lost'))).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('is damaged'),
      });
      flipBit('drvm', false);
      expect(await stack.json(...words('backup restore --lost'))).toMatchObject([
        { isRestored: true, backup: newest[0].id },
      ]);
      await untilRunning(stack, 'lab');
      expect(await stack.drvs(...words('run lab cat /motd /home/thesis'))).toMatchObject({
        code: 0,
        stdout: 'image\nhome\n',
      });
      expect(await imageCheck()).toMatchObject({ status: 'ok' });
    });

    it('are not restored onto a full disk, and the programs keep running', async () => {
      const { result } = await succeed(stack, 'drvms', {
        name: 'aula',
        tenant: 'fisica',
        cpu: 0.4,
        memoryMiB: 256,
      });
      await succeed(stack, 'drvms/aula/stop');
      const data = join(stack.data, 'nodes/node1/drvms', result.drvmId, 'data');
      const small =
        'cp -a "$0" "$0.old"; mount -t tmpfs -o size=72m tmpfs "$0"; cp -a "$0.old/." "$0"; rm -r "$0.old"';
      execFileSync('sh', ['-ec', small, data]);
      try {
        await succeed(stack, 'drvms/aula/start');
        await putFile(stack, 'aula', '/home/large', randomBytes(22_000_000));
        await stack.json(...words('backup create aula'));
        const { body } = await stack.rest('POST', 'drvms/aula/processes', {
          program: '/bin/sleep',
          args: ['1000'],
        });
        expect(await stack.drvs(...words('backup restore aula --yes'))).toMatchObject({
          code: 1,
          stderr: expect.stringContaining('the disk of node1 is too full'),
        });
        expect(await stack.list('drvms/aula/processes')).toMatchObject([{ pid: body.pid, exitCode: null }]);
      } finally {
        execFileSync('umount', ['--lazy', data]);
      }
    });
  }),
);

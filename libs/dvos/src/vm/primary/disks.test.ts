import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Duplex } from 'node:stream';
import { expect, test } from '@jest/globals';
import { describeWith } from '../../../../../test/support/requirements.js';
import { program } from '../../host/programs.js';
import { diskFileNode, diskLinkNode } from '../qemu/command-line.js';
import { Qmp } from '../qemu/qmp.js';
import { reopenDisk } from './disks.js';

describeWith('qemu')('A disk that is opened again', () => {
  test('keeps its unflushed writes, and is locked again', async () => {
    using cleanup = new DisposableStack();
    const folder = cleanup.adopt(mkdtempSync(`${tmpdir()}/drvs-reopen-`), (path) =>
      rmSync(path, { recursive: true }),
    );
    const [qemuImg, path] = [await program('qemu-img'), `${folder}/disk`];
    execFileSync(qemuImg, ['create', '-f', 'qcow2', path, '1M']);
    const qemu = cleanup.use(
      spawn('qemu-system-x86_64', '-S -nodefaults -display none -qmp stdio'.split(' ')),
    );
    const qmp = new Qmp(Duplex.from({ readable: qemu.stdout, writable: qemu.stdin }).on('error', () => {}));
    for (const node of [
      diskFileNode('file', path, false),
      diskLinkNode('file', false),
      { 'node-name': 'disk', driver: 'qcow2', file: 'link' },
    ])
      await qmp.call('blockdev-add', node);
    for (const offset of ['0', '64k']) {
      await qmp.call('human-monitor-command', { 'command-line': `qemu-io disk "write -q ${offset} 64k"` });
      await reopenDisk(qmp, path, false);
      expect(String(spawnSync(qemuImg, ['info', path]).stderr)).toContain('lock');
    }
    expect(await qmp.removeNodes('disk', 'link', 'file')).toEqual([]);
    expect(String(execFileSync(qemuImg, ['check', path]))).toContain('2/16');
  }, 120_000);
});

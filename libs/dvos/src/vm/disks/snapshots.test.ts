import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { describeWith } from '../../../../../test/support/requirements.js';
import { program } from '../../host/programs.js';
import { copyFiles } from './copies.js';
import { changeSnapshot, listSnapshots } from './snapshots.js';

describeWith('qemu')('The snapshot of a stopped guest with two disks', () => {
  let cwd: string;
  let PATH: string;
  const run = async (...words) => {
    const [script, ...args] = words.map((word) => String(word).replaceAll('/pool/home', cwd));
    return String(
      execFileSync('sh', ['-ec', script, 'sh', ...args], { cwd, env: { PATH }, stdio: 'pipe' }),
    ).trim();
  };
  const disk = { number: 1, run };
  const deps = {
    disks: [disk],
    isOverLimit: async () => false,
    whileFrozen: (work) => work().then(() => []),
    powerOff: async () => {},
  };
  const change = (action) => changeSnapshot(deps, { name: 'one', action });

  beforeEach(async () => {
    cwd = mkdtempSync(`${tmpdir()}/drvs-snapshots-`);
    PATH = `${dirname(await program('qemu-img'))}:${process.env.PATH}`;
    await run('for name in guest1 guest1.disk2; do qemu-img create -f qcow2 $name.qcow2 1M; done');
    await change('create');
    await run(
      'echo later >later; truncate -s 512 later; for file in *.qcow2; do qemu-img convert -n -O qcow2 later $file; done',
    );
  }, 120_000);
  afterEach(() => rmSync(cwd, { recursive: true }));

  test('is restored on both before they are read, if its restore was interrupted', async () => {
    writeFileSync(`${cwd}/guest1.restoring`, 'drvs:one');
    await copyFiles(disk, `${cwd}/copy`, 2);
    expect(
      await run('for file in copy/*.qcow2; do qemu-img compare -q $file /dev/null && echo blank; done'),
    ).toBe('blank\nblank');
  });

  test('is not restored later if a guest has locked the disk, but an interrupted restore is', async () => {
    using qemu = spawn(
      'qemu-system-x86_64',
      '-S -nodefaults -display none -qmp stdio -drive file=guest1.qcow2'.split(' '),
      { cwd },
    );
    qemu.stdin.write('{"execute":"qmp_capabilities"}\n');
    while (!String((await once(qemu.stdout, 'data'))[0]).includes('return'));
    await expect(change('restore')).rejects.toThrow('lock');
    expect(existsSync(`${cwd}/guest1.restoring`)).toBe(false);

    writeFileSync(`${cwd}/guest1.restoring`, 'drvs:earlier');
    await expect(change('restore')).rejects.toThrow('lock');
    expect(readFileSync(`${cwd}/guest1.restoring`, 'utf8')).toBe('drvs:earlier');
  }, 60_000);

  test('keeps the state that its restore replaces, for the last three restores', async () => {
    const contents = () =>
      run('for file in *.qcow2; do qemu-img compare -q $file later && echo later || echo other; done');
    await change('restore');
    expect(await contents()).toBe('other\nother');
    const [, first] = await listSnapshots([disk]);
    await changeSnapshot(deps, { name: first, action: 'restore' });
    expect(await contents()).toBe('later\nlater');
    for (const _ of [1, 2]) await change('restore');
    const names = await listSnapshots([disk]);
    expect(names).toEqual(['one', ...Array(3).fill(expect.stringMatching(/^before-restore-/))]);
    expect(names).not.toContain(first);
  }, 60_000);

  test('does not count if only one has it, and can be made again', async () => {
    await run('qemu-img snapshot -d drvs:one guest1.disk2.qcow2');
    expect(await listSnapshots([disk])).toEqual([]);
    await change('create');
    expect(await listSnapshots([disk])).toEqual(['one']);
  });
});

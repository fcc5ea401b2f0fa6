import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { describeWith } from '../../../../../test/support/requirements.js';
import { program } from '../../host/programs.js';
import { copyFiles } from './copies.js';
import { copySnapshots } from './snapshot-copies.js';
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

  test('is in the copies for a backup, with its size and firmware, and shares their data', async () => {
    const write = (name) =>
      `head -c 4M /dev/urandom >${name}; qemu-img convert -n -O qcow2 ${name} guest1.qcow2`;
    await run(`mkdir home; head -c 8M /dev/urandom >base; qemu-img convert -O qcow2 base image
      mv *.qcow2 home; cd home; qemu-img create -f qcow2 -F qcow2 -b ../image guest1.qcow2`);
    const inHome = {
      number: 1,
      run: (...words) => run(...words.map((word) => String(word).replaceAll('/pool/home', `${cwd}/home`))),
    };
    const take = async (name, script) => {
      await run(
        `cd home; ${script}; echo "$1" >guest1.firmware; qemu-img convert guest1.qcow2 "../$1.raw"`,
        name,
      );
      if (name !== 'present') await changeSnapshot({ ...deps, disks: [inHome] }, { name, action: 'create' });
    };
    await take('1', ':');
    await take(
      'a "large", año',
      `qemu-img resize guest1.qcow2 1G; ${write('data')}
      qemu-img convert -n data --target-image-opts driver=raw,offset=$((900 << 20)),file.driver=qcow2,file.file.filename=guest1.qcow2`,
    );
    await take(
      'present',
      `qemu-img snapshot -a drvs:1 guest1.qcow2; qemu-img resize guest1.qcow2 16M; ${write('data')}`,
    );

    await copyFiles(inHome, `${cwd}/copy`, 2);
    await copySnapshots(inHome, `${cwd}/copy`);
    await run('rm -r home image; mv copy home; for file in home/*.qcow2; do qemu-img check $file; done');
    expect(Number.parseInt(await run('du -m home/guest1.qcow2'), 10)).toBeLessThan(24);
    expect(await listSnapshots([inHome])).toEqual(['1', 'a "large", año']);
    for (const name of ['present', '1', 'a "large", año']) {
      if (name !== 'present') await changeSnapshot({ ...deps, disks: [inHome] }, { name, action: 'restore' });
      const compare = `qemu-img compare home/guest1.qcow2 "$1.raw"; cat home/guest1.firmware`;
      expect(await run(compare, name)).toBe(`Images are identical.\n${name}`);
    }
  }, 60_000);

  test('makes a backup start again if it is deleted while it is copied', async () => {
    await copyFiles(disk, `${cwd}/copy`, 2);
    const deleting = (script, ...args) =>
      run(script, ...args).finally(() => args.length > 3 && change('delete'));
    await expect(copySnapshots({ number: 1, run: deleting }, `${cwd}/copy`)).rejects.toMatchObject({
      code: 'ContainerUnreachable',
      message: expect.stringContaining('was deleted during the backup'),
    });
  }, 60_000);

  test('does not count if only one has it, and can be made again', async () => {
    await run('qemu-img snapshot -d drvs:one guest1.disk2.qcow2');
    expect(await listSnapshots([disk])).toEqual([]);
    await change('create');
    expect(await listSnapshots([disk])).toEqual(['one']);
  });
});

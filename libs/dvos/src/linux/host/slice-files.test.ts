import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { CgroupTree } from '../../host/cgroups/cgroup-tree.js';
import { Hierarchies } from '../../host/cgroups/hierarchies.js';
import { mountOf, parseMounts } from '../../host/mount-table.js';
import { takeOverFolder } from '../../supervisor/host/slice-folder.js';
import { missingSupport } from '../../supervisor/host/support.js';
import { removeRuncState } from './runc.js';
import { TaskLimits } from './task-limits.js';
import { generateRoot } from './task-root.js';

let folder: string;
const at = (path: string) => join(folder, path);
function put(path: string, content: string, mode = 0o644): void {
  mkdirSync(join(at(path), '..'), { recursive: true });
  chmodSync(join(at(path), '..'), 0o755);
  writeFileSync(at(path), content);
  chmodSync(at(path), mode);
}
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-slice-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

test('a path belongs to the last mount at its longest prefix', () => {
  const mounts = parseMounts(
    [
      '1 0 8:1 / / rw - ext4 a rw',
      '2 1 0:5 / /my\\040pool rw - fuse b rw',
      '3 2 0:6 / /my\\040pool rw - fuse b rw',
      '',
    ].join('\n'),
  );
  expect(['/my pool/home', '/my pool', '/my pools'].map((path) => mountOf(mounts, path)?.id)).toEqual([
    3, 3, 1,
  ]);
});

test("an image keeps its own accounts, but its links do not lead to the host's", async () => {
  put('image/etc/passwd', 'ubuntu:x:1000:1000::/home/ubuntu:/bin/sh\nwww:x:33:33::/:/bin/false\n');
  put('host/group', 'secret:x:77:\n');
  symlinkSync(at('host/group'), at('image/etc/group'));
  await generateRoot(at('root'), at('image'));
  const names = (file: string) => readFileSync(at(`root/etc/${file}`), 'utf8').match(/^\w+/gm);
  expect(names('passwd')).toEqual(['root', 'user', 'nobody', 'www']);
  expect(names('group')).not.toContain('secret');
});

test('with cgroup v2, each task may use what the older ones leave, and a shrink below their usage is refused', () => {
  const tree = new CgroupTree(
    (['memory', 'pids'] as const).map((controller) => ({ controller, version: 2, base: folder })),
  );
  const use = (path: string, mib: number) =>
    put(`${path}/memory.stat`, `anon ${(mib - 1) << 20}\nfile ${1 << 30}\nshmem ${1 << 20}\n`);
  const limit = (path: string) => Number(readFileSync(at(`${path}/memory.max`), 'utf8')) >> 20;
  use('all', 300);
  use('all/1', 200);
  use('all/2', 100);
  const task = (pid) => ({ group: tree.group('all', pid), identity: {} });
  const limits = new TaskLimits(tree.group('all'), () => ['1', '2'].map(task));
  limits.set(512);
  limits.admit(task('3'), true);
  expect(['all', 'all/1', 'all/2', 'all/3'].map(limit)).toEqual([512, 512, 308, 208]);
  expect(() => limits.set(256)).toThrow('use 300 MiB');
  expect(limit('all')).toBe(512);
  // The kernel has not yet added the tasks' memory to their parent's figure.
  use('all', 0);
  expect(limits.usedBytes).toBe(300 * 2 ** 20);
  expect(() => limits.set(256)).toThrow('use 300 MiB');
  use('all', 505);
  expect(() => limits.admit(task('4'), true)).toThrow('use all of their 512 MiB');
  expect(existsSync(at('all/4'))).toBe(false);
});

describeAsRoot('as root', () => {
  test("a supervisor's link in place of a task's folder is refused, and its target is untouched", () => {
    put('host/file', '');
    symlinkSync(at('host'), at('7'));
    expect(() => takeOverFolder(at('7'), 12_345)).toThrow('not a usable folder');
    expect(statSync(at('host'))).toMatchObject({ gid: 0, mode: 0o40755 });
    takeOverFolder(at('8'), 12_345);
    expect(lstatSync(at('8'))).toMatchObject({ uid: 0, gid: 12_345 });
  });

  test('the root that a killed restore has left mounted is detached, and keeps its files', async () => {
    put('root/etc/passwd', 'user');
    mkdirSync(at('runc/task-7/criu-root'), { recursive: true });
    execFileSync('mount', ['--bind', at('root'), at('runc/task-7/criu-root')]);
    await removeRuncState(at('runc'), 'task-7');
    expect([readdirSync(at('runc')), readdirSync(at('root/etc'))]).toEqual([[], ['passwd']]);
  }, 60_000);

  test('a host says what it lacks', () => {
    const privileges = { namespaces: [], canGiveUpPrivileges: true };
    const missing = missingSupport(new Hierarchies(new CgroupTree([])), {
      privileges,
      privateFolders: ['/usr/src/drvs/data', '/usr2'],
    }).join('\n');
    expect(missing).toMatch(
      /unprivileged container.*cpu, memory, pids cgroup.*\/usr\/src\/drvs\/data is below \/usr/s,
    );
    expect(missing).not.toContain('/usr2');
  });

  test.each([
    ['4.18.0-553.el8_10.x86_64', true],
    ['5.10.0-32-amd64', true],
    ['5.12.0', false],
    ['5.14.0-503.el9.x86_64', false],
    ['6.1.0-25-amd64', false],
  ])('the kernel %s is too old: %s', (kernel, isTooOld) => {
    const node = { privileges: { namespaces: [], canGiveUpPrivileges: true }, privateFolders: [] };
    const missing = missingSupport(new Hierarchies(new CgroupTree([])), node, kernel);
    expect(missing.join().includes(`the kernel ${kernel} is too old`)).toBe(isTooOld);
  });
});

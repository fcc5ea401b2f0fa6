import type { Endpoint } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { EEXIST, ENOENT, ENOTCAPABLE, EROFS, OK } from '../../abi/statuses.js';
import {
  FD,
  FIRST_LENGTH,
  OPEN_FLAGS,
  OPEN_TRUNCATE,
  RIGHTS,
  RIGHTS_FILE,
  SECOND_FD,
  VFS_LINK,
  VFS_MKDIR,
  VFS_OPEN,
  VFS_RENAME,
  VFS_RMDIR,
  VFS_UNLINK,
} from '../../abi/vfs-calls.js';
import { VfsHarness } from './testing/vfs-harness.js';

const ONE = 100 as Endpoint;
const ROOT_FD = 3;

let system: VfsHarness;
beforeEach(() => {
  system = new VfsHarness();
  const { control } = system.vfs;
  control.attach(ONE, { stdinPath: null, directories: [{ path: '/', as: '/' }], ttyId: 8 });
  control.writeFile('/home/a/file', Buffer.from('first'), { parents: true, mode: 0o600 });
  control.link('file', '/home/a/link');
  control.makeDirectory('/.snapshots');
});

const ask = (type: number, path: string, words: Record<number, number> = {}) =>
  system.ask(ONE, type, { [FD]: ROOT_FD, ...words }, path)!.type;
const textOf = (path: string) => Buffer.from(system.vfs.control.readFile(path).bytes).toString();
const two = (from: string, to: string) => ({
  path: from + to,
  words: { [SECOND_FD]: ROOT_FD, [FIRST_LENGTH]: from.length },
});

describe('snapshots', () => {
  it('have all files as they were when their directory was made', () => {
    const { control } = system.vfs;
    const before = control.stat('/home/a/file');
    expect(ask(VFS_MKDIR, '.snapshots/one')).toBe(OK);
    expect(ask(VFS_MKDIR, '.snapshots/one')).toBe(EEXIST);
    control.writeFile('/home/a/file', Buffer.from('second'), { truncate: true });
    control.makeDirectory('/.snapshots/two');
    control.remove('/home/a', true);
    expect(textOf('/.snapshots/one/home/a/link')).toBe('first');
    expect(textOf('/.snapshots/two/home/a/file')).toBe('second');
    expect({ ...control.stat('/.snapshots/one/home/a/file'), path: before.path }).toEqual(before);
    expect(control.list('/.snapshots/two').map(({ path }) => path)).not.toContain(
      '/.snapshots/two/.snapshots',
    );
    system.move(control.handover());
    expect(textOf('/.snapshots/one/home/a/file')).toBe('first');
  });

  it('give all files back, as often as one likes, and programs keep what they have open', () => {
    const { control } = system.vfs;
    control.makeDirectory('/.snapshots/one');
    control.writeFile('/home/a/file', Buffer.from('second'), { truncate: true });
    control.writeFile('/home/new', Buffer.from('new'));
    control.writeFile('/top', Buffer.from('top'));
    const fd = ask(VFS_OPEN, 'home/new', { [RIGHTS]: RIGHTS_FILE });
    const { path, words } = two('.snapshots/one', '.');
    for (const round of [1, 2]) {
      expect(ask(VFS_RENAME, path, words)).toBe(OK);
      expect(textOf('/home/a/link')).toBe('first');
      expect(control.list('/').map((each) => each.path)).not.toContain('/top');
      expect(control.list('/home').map((each) => each.path)).toEqual(['/home/a']);
      control.writeFile('/home/a/file', Buffer.from(`changed ${round}`), { truncate: true });
      expect(textOf('/.snapshots/one/home/a/file')).toBe('first');
    }
    expect(control.list('/.snapshots').map((each) => each.path)).toEqual(['/.snapshots/one']);
    expect(system.read(ONE, fd)!.text).toBe('new');
    expect(ask(VFS_OPEN, 'home/new')).toBe(ENOENT);
  });

  it('cannot be changed, and go as a whole, with the room that they took', () => {
    const { control } = system.vfs;
    const before = control.usage();
    control.makeDirectory('/.snapshots/one');
    expect(control.usage().usedBytes).toBeGreaterThan(before.usedBytes);
    const file = '.snapshots/one/home/a/file';
    expect(ask(VFS_UNLINK, file)).toBe(EROFS);
    expect(ask(VFS_MKDIR, '.snapshots/one/new')).toBe(EROFS);
    expect(ask(VFS_OPEN, file, { [OPEN_FLAGS]: OPEN_TRUNCATE, [RIGHTS]: RIGHTS_FILE })).toBe(EROFS);
    const fd = ask(VFS_OPEN, file, { [RIGHTS]: RIGHTS_FILE });
    expect(system.write(ONE, fd, 'x')!.type).toBe(ENOTCAPABLE);
    expect(system.read(ONE, fd)!.text).toBe('first');
    for (const [type, from, to] of [
      [VFS_LINK, file, 'home/linked'],
      [VFS_RENAME, file, 'home/moved'],
      [VFS_RENAME, '.snapshots/one', 'home/moved'],
      [VFS_RENAME, 'home', '.snapshots/home'],
    ] as const) {
      const { path, words } = two(from, to);
      expect(ask(type, path, words)).toBe(EROFS);
    }
    expect(() => control.writeFile(`/${file}`, Buffer.from('x'))).toThrow('is in a snapshot');
    expect(() => control.writeFile('/.snapshots/one/x/y', Buffer.from('x'), { parents: true })).toThrow(
      'snapshot',
    );
    system.close(ONE, fd);
    expect(ask(VFS_RMDIR, '.snapshots/one')).toBe(OK);
    expect(control.usage()).toEqual(before);
  });
});

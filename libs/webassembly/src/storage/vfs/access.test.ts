import type { Endpoint } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, test } from '@jest/globals';
import { type Credentials, ROOT } from '../../abi/credentials.js';
import { EACCES, EEXIST, ENOENT, ENOTCAPABLE, EPERM, OK } from '../../abi/statuses.js';
import {
  ACCESS,
  FD,
  FIRST_LENGTH,
  GROUP,
  INHERITING,
  MODE,
  OPEN_CREATE,
  OPEN_FLAGS,
  OPEN_TRUNCATE,
  RIGHT,
  RIGHTS,
  SECOND_FD,
  SET_MODIFIED,
  SET_MODIFIED_NOW,
  TIME_FLAGS,
  USER,
  VFS_ACCESS,
  VFS_CHMOD,
  VFS_CHOWN,
  VFS_FTRUNCATE,
  VFS_MKDIR,
  VFS_OPEN,
  VFS_OWNER,
  VFS_RENAME,
  VFS_STAT,
  VFS_UNLINK,
  VFS_UTIME,
} from '../../abi/vfs-calls.js';
import { VfsHandover } from './handover.js';
import { VfsHarness } from './testing/vfs-harness.js';

const BOSS = 100 as Endpoint;
const ANA = 101 as Endpoint;
const LUIS = 102 as Endpoint;
const LAB = 50;

const as = (uid: number, gid: number, groups: number[] = []): Credentials => {
  return { uid, euid: uid, suid: uid, gid, egid: gid, sgid: gid, groups };
};

/** Root, and two users with groups of their own who are in the same other one. */
let asked: VfsHarness;
beforeEach(() => {
  asked = new VfsHarness();
  const { control } = asked.vfs;
  for (const endpoint of [BOSS, ANA, LUIS])
    control.attach(endpoint, { stdinPath: null, directories: [{ path: '/', as: '/' }], ttyId: endpoint });
  expect(asked.vfs.state.processes.get(BOSS)!.credentials).toBe(ROOT);
  control.setCredentials(ANA, as(1, 1, [LAB]));
  control.setCredentials(LUIS, as(2, 2, [LAB]));
  control.makeDirectory('/home/ana', true);
  expect(chown(BOSS, 'home/ana', 1, 1)).toBe(OK);
});

const call = (from: Endpoint, type: number, path: string, words: Record<number, number> = {}): number =>
  asked.ask(from, type, { [FD]: 3, ...words }, path)!.type;
const open = (from: Endpoint, path: string, rights: number, how = 0): number =>
  call(from, VFS_OPEN, path, { [OPEN_FLAGS]: how, [RIGHTS]: rights, [INHERITING]: 0, [MODE]: 0o666 });
const make = (from: Endpoint, path: string) => open(from, path, RIGHT.FD_WRITE, OPEN_CREATE);
const chmod = (from: Endpoint, path: string, mode: number) => call(from, VFS_CHMOD, path, { [MODE]: mode });
const chown = (from: Endpoint, path: string, uid: number, gid: number) =>
  call(from, VFS_CHOWN, path, { [USER]: uid, [GROUP]: gid });
const rename = (from: Endpoint, path: string, to: string) =>
  call(from, VFS_RENAME, path + to, { [SECOND_FD]: 3, [FIRST_LENGTH]: path.length });
const ownerOf = (path: string) => {
  const { type, message } = asked.ask(BOSS, VFS_OWNER, { [FD]: 3 }, path)!;
  return [message.words[USER], message.words[GROUP], type.toString(8)];
};

describe('files of several users', () => {
  test('open to a reader who also asks to resize them, without that right unless the reader may write', () => {
    make(ANA, 'home/ana/notes');
    const resized = (from: Endpoint) => {
      const fd = open(from, 'home/ana/notes', RIGHT.FD_READ | RIGHT.FD_FILESTAT_SET_SIZE);
      return call(from, VFS_FTRUNCATE, '', { [FD]: fd });
    };
    expect([resized(ANA), resized(LUIS)]).toEqual([OK, ENOTCAPABLE]);
  });

  test('belong to their creator, also after a switchover and a restart', () => {
    make(ANA, 'home/ana/notes');
    make(BOSS, 'home/ana/order');
    expect(ownerOf('home/ana/notes')).toEqual([1, 1, '644']);
    expect(ownerOf('home/ana/order')).toEqual([0, 0, '644']);
    chown(BOSS, 'home/ana/order', 2, -1);
    asked.vfs.control.sync();
    asked.move(VfsHandover.parse(JSON.parse(JSON.stringify(asked.vfs.control.handover()))));
    expect(ownerOf('home/ana/notes')).toEqual([1, 1, '644']);
    expect(ownerOf('home/ana/order')).toEqual([2, 0, '644']);
    expect(make(LUIS, 'home/ana/mine')).toBe(EACCES);
  });

  test('are read and written as their modes say for owner, group and others', () => {
    make(ANA, 'home/ana/notes');
    expect(open(LUIS, 'home/ana/notes', RIGHT.FD_READ)).toBeGreaterThan(3);
    expect(open(LUIS, 'home/ana/notes', RIGHT.FD_WRITE)).toBe(EACCES);
    expect(open(LUIS, 'home/ana/notes', RIGHT.FD_READ, OPEN_TRUNCATE)).toBe(EACCES);
    chmod(ANA, 'home/ana/notes', 0o060);
    expect(open(LUIS, 'home/ana/notes', RIGHT.FD_READ)).toBe(EACCES);
    // The owner has the owner's bits, even where the group has more; root passes.
    expect(chown(ANA, 'home/ana/notes', -1, LAB)).toBe(OK);
    expect(open(LUIS, 'home/ana/notes', RIGHT.FD_READ | RIGHT.FD_WRITE)).toBeGreaterThan(3);
    expect(open(ANA, 'home/ana/notes', RIGHT.FD_READ)).toBe(EACCES);
    expect(open(BOSS, 'home/ana/notes', RIGHT.FD_READ)).toBeGreaterThan(3);
    expect(call(LUIS, VFS_ACCESS, 'home/ana/notes', { [ACCESS]: 6 })).toBe(OK);
    expect(call(LUIS, VFS_ACCESS, 'home/ana/notes', { [ACCESS]: 1 })).toBe(EACCES);
  });

  test('are found only through directories that may be searched, and listed only where those may be read', () => {
    make(ANA, 'home/ana/notes');
    chmod(ANA, 'home/ana', 0o711);
    expect(call(LUIS, VFS_STAT, 'home/ana/notes')).toBe(OK);
    expect(open(LUIS, 'home/ana', RIGHT.FD_READDIR)).toBe(EACCES);
    chmod(ANA, 'home/ana', 0o744);
    expect(open(LUIS, 'home/ana', RIGHT.FD_READDIR)).toBeGreaterThan(3);
    for (const path of ['home/ana/notes', 'home/ana/.', 'home/ana/..', 'home/ana/none'])
      expect(call(LUIS, VFS_STAT, path)).toBe(EACCES);
  });

  test('come and go by the mode of their directory, and in a sticky one only by their owners', () => {
    make(ANA, 'home/ana/notes');
    expect(call(LUIS, VFS_UNLINK, 'home/ana/notes')).toBe(EACCES);
    expect(rename(LUIS, 'home/ana/notes', 'home/ana/taken')).toBe(EACCES);
    expect(call(LUIS, VFS_MKDIR, 'home/ana/new')).toBe(EACCES);
    // A change that makes no difference succeeds.
    expect(call(LUIS, VFS_MKDIR, 'home/ana')).toBe(EEXIST);
    expect(call(LUIS, VFS_UNLINK, 'home/ana/none')).toBe(ENOENT);
    chmod(BOSS, 'tmp', 0o1777);
    make(ANA, 'tmp/a');
    make(LUIS, 'tmp/b');
    expect(call(LUIS, VFS_UNLINK, 'tmp/a')).toBe(EPERM);
    expect(rename(LUIS, 'tmp/b', 'tmp/a')).toBe(EPERM);
    expect(rename(LUIS, 'tmp/b', 'tmp/c')).toBe(OK);
    expect(call(BOSS, VFS_UNLINK, 'tmp/c')).toBe(OK);
    expect(call(ANA, VFS_UNLINK, 'tmp/a')).toBe(OK);
  });

  test('are of the group of a directory that is marked so', () => {
    chown(BOSS, 'home', -1, LAB);
    chmod(BOSS, 'home', 0o2775);
    call(ANA, VFS_MKDIR, 'home/shared', { [MODE]: 0o777 });
    make(LUIS, 'home/list');
    expect(ownerOf('home/shared')).toEqual([1, LAB, '2755']);
    expect(ownerOf('home/list')).toEqual([2, LAB, '644']);
  });

  test('have their modes, groups and times changed by their owners, and are given away by root', () => {
    make(ANA, 'home/ana/notes');
    const touch = (from: Endpoint, flags: number) =>
      call(from, VFS_UTIME, 'home/ana/notes', { [TIME_FLAGS]: flags });
    expect(chmod(LUIS, 'home/ana/notes', 0o777)).toBe(EPERM);
    expect(touch(LUIS, SET_MODIFIED)).toBe(EPERM);
    expect(touch(LUIS, SET_MODIFIED_NOW)).toBe(EACCES);
    expect(touch(ANA, SET_MODIFIED)).toBe(OK);
    expect(chown(ANA, 'home/ana/notes', 2, -1)).toBe(EPERM);
    expect(chown(ANA, 'home/ana/notes', -1, 2)).toBe(EPERM);
    expect(chown(LUIS, 'home/ana/notes', -1, LAB)).toBe(EPERM);
    expect(chown(BOSS, 'home/ana/notes', 2, 2)).toBe(OK);
    expect(chmod(LUIS, 'home/ana/notes', 0o600)).toBe(0o644);
  });

  test('run only for those who may execute them', () => {
    const { control } = asked.vfs;
    control.writeFile('/home/ana/program', Buffer.from('\0asm'), { mode: 0o754 });
    chown(BOSS, 'home/ana/program', 1, LAB);
    const path = Buffer.from('home/ana/program');
    expect(control.programFor(LUIS, 3, path)).toMatchObject({ interpreted: [] });
    control.setCredentials(LUIS, as(2, 2));
    expect(control.programFor(LUIS, 3, path)).toBe(EACCES);
  });
});

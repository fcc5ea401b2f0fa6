import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { FILE_DIRECTORY, FILE_REGULAR, FILE_SYMLINK } from '../../abi/vfs-calls.js';
import { HostFolder } from './host-folder.js';

let outside: string;
let inside: string;
let folder: HostFolder;

beforeEach(() => {
  outside = mkdtempSync(join(tmpdir(), 'drvs-folder-'));
  inside = join(outside, 'shared');
  mkdirSync(join(inside, 'deep'), { recursive: true });
  writeFileSync(join(inside, 'deep/text'), 'shared');
  writeFileSync(join(outside, 'text'), 'secret');
  folder = new HostFolder(inside);
});
afterEach(() => rmSync(outside, { recursive: true, force: true }));

/** Whatever file is there, as one who wants to get out would ask. */
async function readAnything(path: string[], inode: number): Promise<string> {
  try {
    return Buffer.from(await folder.read({ folder: '', path, inode, length: 100 })).toString();
  } catch (error) {
    if (error.status === undefined && !['ENOENT', 'ENOTDIR'].includes(error.code)) throw error;
    return 'refused';
  }
}

describe('a folder of a host', () => {
  it('lists files, directories and links, and nothing of other kinds', async () => {
    symlinkSync('/etc/passwd', join(inside, 'link'));
    execFileSync('mkfifo', [join(inside, 'pipe')]);
    const { entries, isLast } = await folder.list({ path: [] });
    expect(isLast).toBe(true);
    expect(entries.map(({ name, kind, target }) => [name, kind, target])).toEqual([
      ['deep', FILE_DIRECTORY, ''],
      ['link', FILE_SYMLINK, '/etc/passwd'],
    ]);
    expect((await folder.list({ path: ['deep'] })).entries).toMatchObject([
      { name: 'text', kind: FILE_REGULAR, size: 6 },
    ]);
  });

  it('is never left: not by names, and not by links', async () => {
    symlinkSync(outside, join(inside, 'up'));
    symlinkSync('../text', join(inside, 'file'));
    const secret = statSync(join(outside, 'text')).ino;
    for (const path of [
      ['..', 'text'],
      ['../text'],
      ['up', 'text'],
      ['file'],
      ['deep', '..', '..', 'text'],
      [''],
    ])
      expect(await readAnything(path, secret)).toBe('refused');
    await expect(folder.list({ path: ['up'] })).rejects.toThrow('ENOTDIR');
    expect(await readAnything(['deep', 'text'], statSync(join(inside, 'deep/text')).ino)).toBe('shared');
  });

  it('is not left either while somebody puts a link in a directory’s place and back', async () => {
    mkdirSync(join(outside, 'deep'));
    writeFileSync(join(outside, 'deep/text'), 'secret');
    symlinkSync(join(outside, 'deep'), join(inside, 'link'));
    const files = [join(inside, 'deep/text'), join(outside, 'deep/text')].map((path) => statSync(path).ino);
    const answers = new Set<string>();
    for (let round = 0; round < 300; round++) {
      const asked = files.map((inode) => readAnything(['deep', 'text'], inode));
      renameSync(join(inside, 'deep'), join(inside, 'aside'));
      renameSync(join(inside, 'link'), join(inside, 'deep'));
      await new Promise((resolve) => setImmediate(resolve));
      renameSync(join(inside, 'deep'), join(inside, 'link'));
      renameSync(join(inside, 'aside'), join(inside, 'deep'));
      for (const response of await Promise.all(asked)) answers.add(response);
    }
    expect(answers).not.toContain('secret');
    expect(await readAnything(['deep', 'text'], files[0]!)).toBe('shared');
  });

  it('does not mix a file with the one that has taken its place', async () => {
    const path = join(inside, 'deep/text');
    const { ino } = statSync(path);
    writeFileSync(join(inside, 'new'), 'another');
    renameSync(join(inside, 'new'), path);
    expect(await readAnything(['deep', 'text'], ino)).toBe('refused');
  });

  it('is listed in pages when it has many names', async () => {
    const names = Array.from({ length: 900 }, (_, i) => `${String(i).padStart(4, '0')}-${'x'.repeat(100)}`);
    for (const name of names) writeFileSync(join(inside, 'deep', name), '');
    const found: string[] = [];
    for (let isLast = false; !isLast;) {
      const page = await folder.list({ path: ['deep'], after: found.at(-1) });
      found.push(...page.entries.map(({ name }) => name));
      isLast = page.isLast;
    }
    expect(found).toEqual([...names, 'text']);
  });
});

import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HostOutputStore } from '@drvs/dvos/processes';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import * as fc from 'fast-check';
import { DirectSystem } from '../../wasm/wasi/testing/direct-guest.js';
import { hostFiles } from '../vfs/host-files.js';
import { HostFileStore } from '../vfs/host-store.js';
import { VfsServer } from '../vfs/main.js';
import { FolderCopy } from './folder-copy.js';
import { IncomingFolder } from './incoming-folder.js';

let base: string;
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'drvs-copy-'));
});
afterEach(() => {
  rmSync(base, { recursive: true, force: true });
});

function filesIn(folder: string): Map<string, string> {
  const files = new Map<string, string>();
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && !path.includes('/vfs/sums/'))
      files.set(path.slice(folder.length), readFileSync(path).toString('base64'));
  }
  return files;
}

/** A primary's files in one folder, and the folder that they arrive in. */
function primary(name: string, former?: string) {
  const folder = join(base, name);
  mkdirSync(folder, { recursive: true });
  const store = new HostFileStore({ dataFolder: folder });
  const output = new HostOutputStore({ dataFolder: folder });
  const devices = { terminal: { write: () => 0, at: () => undefined }, random: () => {} };
  const vfs = new VfsServer({ port: new DirectSystem().port, store, devices, limitBytes: 2 ** 30 });
  const target = join(base, `${name}-arrived`);
  mkdirSync(target);
  const arriving = new IncomingFolder(target, former);
  const copy = new FolderCopy(
    folder,
    {
      offer: (...offered) => arriving.offer(...offered),
      part: async (path, offset, bytes) => arriving.part(path, offset, bytes),
      cut: async (path, size) => arriving.cut(path, size),
      removed: async (path) => arriving.removed(path),
    },
    store.checksums,
    arriving.hasFormer,
  );
  store.noteChanges(copy);
  const round = () => {
    store.flush();
    output.flush();
    return copy.round();
  };
  return { folder, vfs: vfs.control, output, store, arriving, copy, round };
}

type Step =
  | { do: 'write'; file: number; at: number; length: number; value: number }
  | { do: 'replace'; file: number; length: number; value: number }
  | { do: 'remove' | 'rename'; file: number }
  | { do: 'print'; length: number }
  | { do: 'round' };

const file = fc.nat(3);
const length = fc.constantFrom(0, 1, 5_000, 70_000, 300_000);
const value = fc.nat(255);
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    do: fc.constant('write' as const),
    file,
    at: fc.constantFrom(0, 40_000, 200_000),
    length,
    value,
  }),
  fc.record({ do: fc.constant('replace' as const), file, length, value }),
  fc.record({ do: fc.constantFrom('remove', 'rename'), file }),
  fc.record({ do: fc.constant('print' as const), length }),
  fc.record({ do: fc.constant('round' as const) }),
);

describe('the copy of a primary in use', () => {
  it('is the same as what is copied after the last round, whatever was done between the rounds', async () => {
    let run = 0;
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
        const { folder, vfs, output, store, arriving, round } = primary(String(++run));
        output.create(1);
        for (const each of steps) {
          const path = 'file' in each ? `/home/${each.file}` : '';
          const isThere = 'file' in each && vfs.list('/home').some((found) => found.path === path);
          if (each.do === 'write')
            vfs.writeFile(path, new Uint8Array(each.length).fill(each.value), { offset: each.at });
          else if (each.do === 'replace')
            vfs.writeFile(path, new Uint8Array(each.length).fill(each.value), { truncate: true });
          else if (each.do === 'remove' && isThere) vfs.remove(path, false);
          else if (each.do === 'rename' && isThere) vfs.rename(path, `/home/${(each.file + 1) % 4}`);
          else if (each.do === 'print') output.append(1, 'stdout', new Uint8Array(each.length).fill(65));
          else if (each.do === 'round') await round();
        }
        await round();
        await arriving.sync();
        arriving.close();
        expect(filesIn(arriving.path)).toEqual(filesIn(folder));
        store.close();
        output.close();
      }),
      { numRuns: 40 },
    );
  });

  it('sends a former primary or replica only what differs, whatever it has', async () => {
    const { folder, vfs, store, output, round } = primary('first');
    const large = (at: number) => new Uint8Array(100_000).fill(1 + (at % 7));
    for (let at = 0; at < 4_000_000; at += 100_000)
      vfs.writeFile('/home/large', large(at), { offset: at, parents: true });
    for (const name of ['kept', 'shorter', 'removed', 'emptied'])
      vfs.writeFile(`/home/${name}`, new Uint8Array(200_000).fill(name.length));
    output.create(1);
    output.append(1, 'stdout', new Uint8Array(1000).fill(65));
    await round();
    const former = join(base, 'former');
    cpSync(folder, former, { recursive: true });
    store.close();
    output.close();
    // What lies there may have been written in part when its node was lost.
    const [torn] = readdirSync(join(former, 'tty'));
    writeFileSync(join(former, 'tty', torn!), 'not this');
    writeFileSync(join(former, 'prepared.txt'), 'nor this');

    cpSync(folder, join(base, 'second'), { recursive: true });
    const next = primary('second', former);
    next.vfs.writeFile('/home/large', new Uint8Array([9]), { offset: 2_000_000 });
    next.vfs.writeFile('/home/shorter', new Uint8Array(10), { truncate: true });
    next.vfs.writeFile('/home/emptied', new Uint8Array(0), { truncate: true });
    next.vfs.writeFile('/home/new', new Uint8Array(1000).fill(3));
    next.vfs.remove('/home/removed');
    expect(await next.round()).toBeLessThan(200_000);
    await next.arriving.sync();
    await next.round();
    next.arriving.close();
    expect(filesIn(next.arriving.path)).toEqual(filesIn(next.folder));
    next.store.close();
    next.output.close();
  });

  it('sends of a large file only what has changed, and of holes nothing', async () => {
    const { vfs, store, output, arriving, copy, round } = primary('large');
    for (let at = 0; at < 4_000_000; at += 100_000)
      vfs.writeFile('/home/large', new Uint8Array(100_000).fill(1 + (at % 7)), { offset: at });
    vfs.writeFile('/home/hollow', new Uint8Array([1]), { offset: 3_000_000 });
    const first = await round();
    expect(first).toBeGreaterThanOrEqual(4_000_000);
    expect(first).toBeLessThan(4_900_000);
    vfs.writeFile('/home/large', new Uint8Array([9]), { offset: 2_000_000 });
    expect(await round()).toBeLessThan(100_000);
    expect(copy.files).toBeGreaterThanOrEqual(3);
    arriving.close();
    store.close();
    output.close();
  });
});

it('a copy stops before it fills the disk that it arrives on', async () => {
  const { vfs, store, arriving, round } = primary('large');
  vfs.writeFile('/large', Buffer.alloc(2 ** 20, 1));
  const free = jest.spyOn(hostFiles, 'free').mockReturnValue(15 * 2 ** 20);
  try {
    await expect(round()).rejects.toMatchObject({
      code: 'InsufficientResources',
      message: 'the disk of the node is full',
    });
  } finally {
    free.mockRestore();
    arriving.close();
    store.close();
  }
});

// The API's writer and reader of incremental backups, between a supervisor's file methods and restic.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ContainerMethods, DrvsError, MAX_KNOWN_FILES, WithBody } from '@drvs/contracts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { readFiles } from '../../apps/api/src/backups/repository/incremental/read-files.js';
import { writeChanges } from '../../apps/api/src/backups/repository/incremental/write-changes.js';
import { Restic } from '../../apps/api/src/backups/repository/restic.js';
import { ChangeExport } from '../../apps/api/src/backups/steps/change-export.js';
import { importFiles } from '../../apps/api/src/backups/steps/drvm-archive.js';
import { parseParameters } from '../../libs/dvos/src/driver/methods.js';
import { PoolFiles } from '../../libs/dvos/src/supervisor/files/pool-files.js';
import { labTest } from '../support/lab.js';
import { describeWith } from '../support/requirements.js';

jest.setTimeout(180_000);

describeWith('restic')('An incremental backup', () => {
  const { signal } = new AbortController();
  const noProgress = async () => {};
  const opened = [];
  let root: string;
  let restic: Restic;

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'drvs-incremental-'));
    restic = new Restic('restic', { location: join(root, 'repository') }, signal);
    await restic.init();
  });
  afterAll(() => {
    for (const files of opened) files.close();
    rmSync(root, { recursive: true });
  });

  function newHome(script = ':') {
    const folder = join(root, 'drvms', randomUUID());
    for (const name of ['home', 'state']) mkdirSync(join(folder, name), { recursive: true });
    const files = new PoolFiles({ folder, linux: { number: 1, image: null, homeGiB: 1 } });
    opened.push(files);
    const sh = (commands) =>
      execFileSync('bash', ['-ec', commands], { cwd: join(folder, 'home'), encoding: 'latin1' });
    const home = {
      /** Waits for a tick of the file system's clock. */
      change: (commands) => sh(`${commands}; sleep 0.15`),
      listing: () =>
        sh(
          `find . -mindepth 1 -printf '%p %y %m %l %n %Ts\\n' | sort; find . -type f -exec cksum {} + | sort`,
        ),
      isCut: (_sequence) => false,
      primary: { agent: { callContainer }, drvmId: randomUUID(), signal },
    };
    async function callContainer(_id, method, sent, { body }) {
      if (method === 'job.export') return { result: { jobs: 0, lost: [] }, body: Buffer.from('{}') };
      if (method === 'archive.read' && home.isCut(sent.sequence))
        throw new DrvsError('NodeUnreachable', 'cut');
      const reply = await files.methods[method](parseParameters(method, sent), { body });
      return {
        result: ContainerMethods[method].result.parse(reply instanceof WithBody ? reply.result : reply),
        body: reply.body,
      };
    }
    home.change(script);
    return home;
  }

  async function backUp({ primary }, parent?, duringOutage = () => {}) {
    const reconnect = async (error, begin) => {
      expect(error.message).toBe('cut');
      duringOutage();
      await begin(primary);
    };
    await using source = new ChangeExport(
      () => reconnect,
      () => {},
    );
    await source.begin(primary);
    const about = {
      id: randomUUID(),
      clusterId: randomUUID(),
      isScheduled: false,
      drvm: { id: primary.drvmId },
    };
    return await writeChanges(restic, about, parent, source, noProgress);
  }

  async function restored(manifest) {
    const { primary, listing } = newHome();
    await importFiles(primary, manifest, (write) => readFiles(restic, manifest, write, noProgress));
    return listing();
  }

  const TREE = `mkdir a a.b gone; head -c 1500000 /dev/urandom >a/large; ln a/large link; echo 1 >a/same; echo 2 >a.b/mode
    echo 3 >gone/file; ln -s a/same symlink; echo 4 >"$(printf 'caf\\351\\nx')"; touch empty`;

  test('reads only the changed files, also one with its old size and time, and restores the whole tree', async () => {
    const home = newHome(TREE);
    const first = await backUp(home);
    home.change(
      'touch -r a/same time; echo 5 >a/same; touch -r time a/same; chmod 600 a.b/mode; rm -r gone; echo 6 >gone',
    );
    const second = await backUp(home, first);
    expect(second.incremental.readBytes).toBe(6);
    expect(await restored(second)).toBe(home.listing());
  });

  test('continues within a file after each interruption, and reads a file again that changed meanwhile', async () => {
    const home = newHome(TREE);
    home.isCut = (sequence) => sequence > 0;
    let outages = 0;
    const manifest = await backUp(home, undefined, () => {
      if (++outages === 2) home.change('head -c 1200000 /dev/urandom >a/large');
    });
    expect(outages).toBeGreaterThan(4);
    expect(await restored(manifest)).toBe(home.listing());
  });

  labTest('copies the rest of a mostly unused volume within the repository', async () => {
    const home = newHome(TREE);
    const first = await backUp(home);
    home.change('rm a/large link');
    const second = await backUp(home, first);
    const third = await backUp(home, second);
    const { snapshot } = first.incremental.volumes[0];
    await restic.forget([snapshot]);
    expect(third.incremental.readBytes).toBe(0);
    expect(await restored(third)).toBe(home.listing());
    await expect(restored(second)).rejects.toMatchObject({ snapshot });
    for (const parent of [first, second])
      await expect(backUp(home, parent)).rejects.toMatchObject({ snapshot });
  });

  labTest('spans several volumes and several pages of known files', async () => {
    const home = newHome(
      `truncate -s 1025M a; mkdir d; for i in {1..${MAX_KNOWN_FILES + 500}}; do echo >d/$i; done; ln d/1 z`,
    );
    const first = await backUp(home);
    expect(first.incremental.volumes).toHaveLength(2);
    home.change('echo a >d/10; echo b >d/999; rm d/5*');
    home.isCut = (sequence) => sequence > 4;
    const second = await backUp(home, first);
    home.isCut = () => false;
    const third = await backUp(home, second);
    expect(second.incremental.readBytes).toBeLessThanOrEqual(5);
    expect(third.incremental).toMatchObject({ readBytes: 0, volumes: second.incremental.volumes });
    expect(await restored(third)).toBe(home.listing());
  });
});

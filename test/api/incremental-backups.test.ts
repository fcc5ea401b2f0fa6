// The API's writer and reader of incremental backups, between a supervisor's file methods and restic.
import { execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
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
import { backupProbePath, inodesOpenForWriting } from '../../libs/dvos/src/supervisor/host/backup-probe.js';
import { labTest } from '../support/lab.js';
import { describeAsRoot, describeWith, testWith } from '../support/requirements.js';

jest.setTimeout(180_000);

describeWith('restic', 'cc')('An incremental backup', () => {
  const { signal } = new AbortController();
  const noProgress = async () => {};
  const opened = [];
  /** The processes of the DRVM. Undefined: a node does not list their files. */
  let pids: number[] | undefined = [];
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
    const agent = async () => ({ result: { path: await backupProbePath() } });
    const files = new PoolFiles({ folder, agent, linux: { number: 1, image: null, homeGiB: 1 } });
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
      sh,
      path: join(folder, 'home'),
      isCut: (_sequence) => false,
      /** As a primary of 0.5.0 responds. */
      isOld: false,
      primary: { agent: { callContainer }, drvmId: randomUUID(), signal },
    };
    let written = 0;
    async function callContainer(_id, method, sent, { body }) {
      if (method === 'job.export') return { result: { jobs: 0, lost: [] }, body: Buffer.from('{}') };
      if (method === 'archive.read' && home.isCut(sent.sequence))
        throw new DrvsError('NodeUnreachable', 'cut');
      if (home.isOld && method === 'archive.write')
        for (const { offset, length } of sent.pieces) {
          expect([0, written]).toContain(offset);
          written = offset + length;
        }
      const reply = await files.methods[method](parseParameters(method, sent), { body });
      const result = ContainerMethods[method].result.parse(reply instanceof WithBody ? reply.result : reply);
      if (home.isOld) delete result.takesHoles;
      if (home.isOld) for (const piece of result.pieces ?? []) delete piece.inodeNumber;
      return { result, body: reply.body };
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
      async () => pids && new Set(await inodesOpenForWriting(pids)),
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

  async function restore(manifest, home = newHome()) {
    await importFiles(home.primary, manifest, (write) => readFiles(restic, manifest, write, noProgress));
    return home;
  }
  const restored = async (manifest) => (await restore(manifest)).listing();

  /** Runs `work` while test/native/slow-writer.c is in the middle of changing each file. */
  async function whileWriting(home, ways, work) {
    const program = join(root, 'slow-writer');
    execFileSync('cc', ['-pthread', '-o', program, join(import.meta.dirname, '../native/slow-writer.c')]);
    const writers = ways.map((way) =>
      spawn(program, [way, way], { cwd: home.path, stdio: ['pipe', 'pipe', 'inherit'] }),
    );
    const exits = writers.map((writer) => once(writer, 'exit'));
    try {
      pids = writers.map(({ pid }) => pid);
      await Promise.all(writers.map(({ stdout }) => once(stdout, 'readable')));
      home.change(':');
      return await work();
    } finally {
      pids = [];
      for (const { stdin } of writers) stdin.end();
      expect(await Promise.all(exits)).toEqual(ways.map(() => [0, null]));
    }
  }

  async function expectReadAgain(ways) {
    const home = newHome(`for name in idle ${ways.join(' ')}; do head -c 65536 /dev/urandom >$name; done`);
    const first = await whileWriting(home, ways, () => backUp(home));
    home.change(':');
    const second = await backUp(home, first);
    expect(await restored(second)).toBe(home.listing());
    expect(second.incremental.readBytes).toBe(ways.length * 65_536);
  }

  const TREE = `mkdir a a.b gone; head -c 1500000 /dev/urandom >a/large; ln a/large link; echo 1 >a/same; echo 2 >a.b/mode
    echo 3 >gone/file; ln -s a/same symlink; echo 4 >"$(printf 'caf\\351\\nx')"; touch empty`;

  testWith('acl')('restores extended attributes, also when nothing else of a file has changed', async () => {
    const home = newHome(`mkdir folder; echo 1 >small; head -c 100000 /dev/urandom >large; echo 2 >later
      setfattr -n user.origin -v 'año=1' small folder; setfattr -n user.empty small
      setfattr -n "user.a b=%41$(printf '\\351')" -v 0x00ff0a large; chmod 400 large`);
    const attributesOf = ({ sh }) => sh('getfattr -hd -e hex folder large later small');
    const first = await backUp(home);
    home.change('setfattr -n user.tag -v new later');
    const second = await backUp(home, first);
    expect(attributesOf(home).match(/^user/gm)).toHaveLength(5);
    expect(attributesOf(await restore(second))).toBe(attributesOf(home));
  });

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

  describeAsRoot('while programs write', () => {
    test('reads a file again that was open or mapped for writing, whose times may not show the change', () =>
      expectReadAgain(['open', 'mapping']));

    labTest('reads a file again that was in the middle of one `write`', () => expectReadAgain(['write']));
  });

  test('reuses no copy that was read without a check for writers: of 0.5.0, by its primary, or with a silent node', async () => {
    const home = newHome('echo 1 >file');
    home.isOld = true;
    const byOldPrimary = await backUp(home);
    home.isOld = false;
    pids = undefined;
    const withSilentNode = await backUp(home, byOldPrimary).finally(() => {
      pids = [];
    });
    const checked = await backUp(home, withSilentNode);
    const ofOldRelease = { ...checked, incremental: { ...checked.incremental, checksWriters: undefined } };
    const backups = [withSilentNode, checked, await backUp(home, ofOldRelease)];
    expect(backups.map(({ incremental }) => incremental.readBytes)).toEqual([2, 2, 2]);
  });

  test('stores only the data of sparse files, which a restore and GNU tar make sparse again', async () => {
    const home =
      newHome(`put() { head -c $3 /dev/urandom | dd of=$1 seek=$2 oflag=seek_bytes conv=notrunc status=none; }
      put huge 0 700000; put huge 15G 5000; truncate -s 20G huge; ln huge link; put tail 8M 1001; truncate -s 8M void
      for i in {1..70}; do put comb \${i}00K 1; done`);
    const describeFiles = `stat -c '%n %s %h' comb huge link tail void; cksum comb tail void
      head -c 2M huge | cksum; dd if=huge bs=1M skip=15359 count=2 status=none | cksum; echo $(($(du -sm | cut -f1) < 4))`;
    const expected = home.sh(describeFiles);
    home.isCut = (sequence) => sequence > 0;
    const first = await backUp(home);
    home.isCut = () => false;
    const second = await backUp(home, first);
    expect(first.bytes).toBeLessThan(1_500_000);
    expect(second).toMatchObject({ format: 3, holeBytes: first.holeBytes, incremental: { readBytes: 0 } });
    expect((await restore(second)).sh(describeFiles)).toBe(expected);
    const dump = `restic -r ${restic.location} -p ${restic.location}/drvs-password --no-cache dump`;
    const byTar = `${dump} ${first.incremental.volumes[0].snapshot} /files.tar | tar x; cd home; ${describeFiles}`;
    expect(newHome().sh(byTar)).toBe(expected);
  });

  test('fills the holes with zeros for a primary that takes no gaps', async () => {
    const home = newHome('truncate -s 2M a; echo data >>a; truncate -s 5M a; truncate -s 2M b');
    const [manifest, old] = [await backUp(home), Object.assign(newHome(), { isOld: true })];
    expect((await restore(manifest, old)).listing()).toBe(home.listing());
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
      `head -c 1025M /dev/zero >a; mkdir d; for i in {1..${MAX_KNOWN_FILES + 500}}; do echo >d/$i; done; ln d/1 z`,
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

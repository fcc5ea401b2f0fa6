import { randomBytes } from 'node:crypto';
import { chmod, mkdtemp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { localize } from '@drvs/contracts';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeFiles, operate, putFile, succeed } from '../support/drvm-files.js';
import { labTestWith } from '../support/lab.js';
import { describeWith } from '../support/requirements.js';
import { startSeaweedFs } from '../support/seaweedfs.js';
import { spanishOf } from '../support/spanish.js';
import { eventually, type Stack, startStack, words } from '../support/stack.js';
import { stackSql } from '../support/stack-sql.js';

const SLOW_MS = 300_000;

describeWith('restic')('Backups', () => {
  let stack: Stack;
  let files: object[];
  let backup: string;
  let pack: string;
  let repository: string;
  const tokenOf = async (tenant: string, role: string) =>
    (await stack.rest('POST', 'tokens', { name: `${tenant}-${role}`, tenant, role })).body.token;
  const stateOf = async (path: string) => (await stack.rest('GET', path)).body.state;
  const isAlerted = async () =>
    (await stack.list('alerts')).some(({ rule, state }) => rule === 'backup-failed' && state === 'firing');

  async function largestPack() {
    const paths = (await readdir(join(repository, 'data'), { recursive: true })).map((name) =>
      join(repository, 'data', name),
    );
    const sizes = await Promise.all(paths.map(async (path) => (await stat(path)).size));
    return paths[sizes.indexOf(Math.max(...sizes))];
  }

  /** Flips one bit in the data of the first backup; a second call flips it back. */
  async function flipBit() {
    const bytes = await readFile(pack);
    bytes[bytes.length >> 1] ^= 1;
    await chmod(pack, 0o600);
    await writeFile(pack, bytes);
  }

  beforeAll(async () => {
    stack = await startStack(...words('--no-demo --no-portal --nodes 1'));
    repository = `${stack.data}-backups`;
    for (const name of ['fisica', 'quimica']) await stack.rest('POST', 'tenants', { name });
    await succeed(stack, 'drvms', { name: 'aula', tenant: 'fisica', cpu: 0.8, memoryMiB: 256 });
    await putFile(stack, 'aula', '/home/ana/data.bin', randomBytes(2_000_003));
    files = await describeFiles(stack, 'aula');
    backup = (await stack.json(...words('backup create aula'))).id;
    pack = await largestPack();
  }, SLOW_MS);
  afterAll(() => stack?.stop(), SLOW_MS);

  it(
    'are seen and used by their own department only',
    async () => {
      const [own, other, member] = [
        await tokenOf('fisica', 'tenant-admin'),
        await tokenOf('quimica', 'tenant-admin'),
        await tokenOf('fisica', 'member'),
      ];
      const seen = async (token: string) =>
        (await stack.graphql('{ backups { nodes { id } } }', {}, token)).data.backups.nodes;
      expect(await seen(own)).toEqual([{ id: backup }]);
      expect(await seen(other)).toEqual([]);
      for (const [token, method, path, body, status] of [
        [other, 'GET', `backups/${backup}`, undefined, 404],
        [other, 'POST', `backups/${backup}/restore`, { name: 'mine', tenant: 'quimica' }, 404],
        [other, 'DELETE', `backups/${backup}`, undefined, 404],
        [other, 'POST', 'backups', { drvm: 'aula' }, 404],
        [other, 'GET', 'drvms/aula/snapshots', undefined, 404],
        [own, 'POST', `backups/${backup}/restore`, { name: 'theirs', tenant: 'quimica' }, 404],
        [own, 'POST', 'backups', { controlPlane: true }, 403],
        [own, 'GET', 'backups/repository', undefined, 403],
        [own, 'POST', 'backups', {}, 400],
        [own, 'POST', 'drvms/aula/snapshots', { name: '../x' }, 400],
        [member, 'POST', `backups/${backup}/restore`, {}, 403],
      ])
        expect([method, path, (await stack.rest(method, path, body, token)).status]).toEqual([
          method,
          path,
          status,
        ]);
    },
    SLOW_MS,
  );

  it(
    'are restored in place, which can be undone, and snapshots stay',
    async () => {
      await putFile(stack, 'aula', '/home/later', 'written after the backup');
      const later = await describeFiles(stack, 'aula');
      await stack.rest('POST', 'drvms/aula/snapshots', { name: 'lunes 1' });
      const { stdout } = await stack.drvs(...words('backup restore aula --yes'));
      expect(await describeFiles(stack, 'aula')).toEqual(files);
      const [, undo] = /To undo this, until .*: drvs (backup restore \S+)/.exec(stdout);
      await stack.json(...words(`${undo} --yes`));
      expect(await describeFiles(stack, 'aula')).toEqual(later);
      expect(await stack.json(...words('backup restore aula --yes'))).toMatchObject({ backup });
      await stack.json(...words('drvm restore --yes aula'), 'lunes 1');
      expect(await describeFiles(stack, 'aula')).toEqual(later);
      await stack.json(...words('drvm delete-snapshot --yes aula'), 'lunes 1');
      expect(await stack.list('drvms/aula/snapshots')).toEqual([]);
    },
    SLOW_MS,
  );

  it(
    'change nothing when they are damaged, and raise an alert',
    async () => {
      const present = await describeFiles(stack, 'aula');
      const { pid } = (
        await stack.rest('POST', 'drvms/aula/processes', { program: '/bin/sleep', args: ['1000'] })
      ).body;
      await flipBit();
      expect((await operate(stack, 'POST', `backups/${backup}/restore`, {})).error.code).toBe(
        'BackupDamaged',
      );
      const { state, damage, damageText } = (await stack.rest('GET', `backups/${backup}`)).body;
      expect([state, localize(damageText)]).toEqual(['damaged', damage]);
      expect(spanishOf(damageText)).not.toBe(damage);
      expect(await describeFiles(stack, 'aula')).toEqual(present);
      expect(await stack.list('drvms/aula/processes')).toMatchObject([{ pid, exitCode: null }]);
      expect((await operate(stack, 'POST', `backups/${backup}/restore`, { name: 'half' })).state).toBe(
        'compensated',
      );
      expect(await stack.list('drvms')).toHaveLength(1);
      await eventually('the alert', isAlerted, 120_000);
      await flipBit();
      expect(await stack.json(...words('backup verify aula'))).toMatchObject({ state: 'verified' });
    },
    SLOW_MS,
  );

  it(
    'leave a DRVM with a damaged file running under --lost, which names the file, as cp does',
    async () => {
      const { id } = (await stack.rest('GET', 'drvms/aula')).body;
      const content = randomBytes(5_000_011);
      await putFile(stack, 'aula', '/home/big/results', content);
      await putFile(stack, 'aula', '/home/big/whole', 'whole');
      await succeed(stack, 'drvms/aula/stop');
      const data = join(stack.data, 'nodes/node1/drvms', id, 'data');
      for (const name of await readdir(data, { recursive: true })) {
        const path = join(data, name);
        const bytes = (await stat(path)).isFile() ? await readFile(path) : Buffer.alloc(0);
        const at = bytes.indexOf(content.subarray(4_000_000, 4_000_032));
        if (at >= 0) await writeFile(path, bytes.fill(0, at, at + 32));
      }
      await succeed(stack, 'drvms/aula/start');
      const { pid } = (
        await stack.rest('POST', 'drvms/aula/processes', { program: '/bin/sleep', args: ['1000'] })
      ).body;

      const local = await mkdtemp(join(dirname(stack.data), 'copy-'));
      const failure = {
        code: 1,
        stderr: expect.stringMatching(/\/home\/big\/results .*damaged[\s\S]*from a backup/),
      };
      for (const line of ['cp aula:/home/big/results', 'cp --zip aula:/home/big', 'cp -r aula:/home/big'])
        expect(await stack.drvs(...words(line), local)).toMatchObject(failure);
      expect((await readdir(local, { recursive: true })).sort()).toEqual(['big', 'big/whole']);

      await eventually('it is degraded', async () => (await stateOf('drvms/aula')) === 'degraded');
      expect(await stack.drvs(...words('backup restore --lost'))).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/^aula was left as it is.*damaged.*\/home\/big\/results/),
      });
      expect(await stack.list('drvms/aula/processes')).toMatchObject([{ pid, exitCode: null }]);
      await stack.rest('DELETE', 'drvms/aula/files?path=/home/big&recursive=true');
    },
    SLOW_MS,
  );

  it(
    'are not written to a new repository when the disk of the old one is away',
    async () => {
      await rename(repository, `${repository}.away`);
      const { error } = await operate(stack, 'POST', 'backups', { drvm: 'aula' });
      await rename(`${repository}.away`, repository);
      expect(error.message).toMatch(/is missing; it held 4 backups/);
    },
    SLOW_MS,
  );

  it(
    'are not made of lost storage, and bring it back',
    async () => {
      const { result } = await succeed(stack, 'drvms/aula/stop');
      await rm(join(stack.data, 'nodes/node1/drvms', result.drvmId, 'data'), { recursive: true });
      expect((await operate(stack, 'POST', 'backups', { drvm: 'aula' })).error.code).toBe('StorageLost');
      await succeed(stack, `backups/${backup}/restore`);
      expect(await stateOf('drvms/aula')).toBe('stopped');
      await eventually('the alert of the failed backup', isAlerted, 120_000);
      await succeed(stack, 'drvms/aula/start');
      expect(await describeFiles(stack, 'aula')).toEqual(files);
    },
    SLOW_MS,
  );

  it(
    'are made, verified and pruned on schedule, which clears the alert',
    async () => {
      await stack.json(
        ...words('backup schedule @yearly --keep-last 1 --keep-daily 0 --keep-weekly 0 --keep-monthly 0'),
      );
      await eventually(
        'the next run is known',
        async () => (await stack.rest('GET', 'backups/repository')).body.nextRunAt,
      );
      const prunes = () => stack.list('operations?kind=backup.prune&state=succeeded');
      for (const run of [1, 2]) {
        await stackSql(stack, 'UPDATE backup_state SET next_run_at = now()');
        await eventually(`run ${run}`, async () => (await prunes()).length === run, 120_000);
      }
      expect((await prunes()).map(({ result }) => result.removed.length)).toEqual([2, 0]);
      expect(await stack.list('backups')).toMatchObject([
        { drvm: 'aula', isScheduled: true, state: 'verified' },
        { kind: 'control-plane', isScheduled: true, state: 'verified' },
        ...Array(3).fill({ drvm: 'aula', keptUntil: expect.any(String) }),
        { id: backup },
      ]);
      await eventually('the alert ends', async () => !(await isAlerted()), 120_000);
    },
    SLOW_MS,
  );

  it(
    'keep `down --purge` from a data folder that holds them',
    async () => {
      const inside = join(stack.data, 'api/mine');
      await rename(repository, inside);
      const refused = await stack.drvs('down', '--purge', '--yes', '--data', stack.data);
      await rename(inside, repository);
      expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('is a backup repository') });
    },
    SLOW_MS,
  );

  labTestWith('seaweedfs')(
    'go to S3, and from there to another cluster',
    async () => {
      // Side by side: SeaweedFS mostly waits while it starts.
      const starts = [startSeaweedFs(), startStack(...words('--no-demo --no-portal --nodes 1'))] as const;
      try {
        const [{ url, accessKeyId, secretAccessKey }, other] = await Promise.all(starts);
        const keys = { accessKeyId, secretAccessKey };
        const setting = { location: `s3:${url}/backups/campus`, password: 'correct horse', ...keys };
        expect(await stack.rest('PUT', 'backups/repository', setting)).toMatchObject({
          status: 200,
          body: { backups: 0 },
        });
        const { id } = await succeed(stack, 'backups', { drvm: 'aula' });
        const shown = JSON.stringify([await stack.rest('GET', 'settings'), await stack.rest('GET', 'audit')]);
        expect(shown).toContain(setting.location);
        for (const secret of [setting.password, keys.secretAccessKey]) expect(shown).not.toContain(secret);

        await other.rest('POST', 'tenants', { name: 'historia' });
        expect(
          (await other.rest('PUT', 'backups/repository', { ...setting, password: 'wrong' })).body.detail,
        ).toMatch(/wrong password/);
        await other.rest('PUT', 'backups/repository', setting);
        expect(await other.list('backups')).toMatchObject([{ id, isForeign: true }]);
        await other.json(...words('backup restore aula --as copia --tenant historia'));
        expect(await other.list('drvms')).toMatchObject([
          { name: 'copia', state: 'running', nodes: [{ cpu: 0.8, memoryMiB: 256 }] },
        ]);
        expect(await describeFiles(other, 'copia')).toEqual(files);
        expect((await operate(stack, 'DELETE', `backups/${id}`)).result).toEqual({ removed: [id] });
        expect((await other.rest('POST', 'backups/repository/scan')).body.backups).toBe(0);
      } finally {
        for (const start of await Promise.allSettled(starts))
          if (start.status === 'fulfilled') await start.value.stop();
      }
    },
    SLOW_MS,
  );
});

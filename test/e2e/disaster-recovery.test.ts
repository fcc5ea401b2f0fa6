import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { addBallast } from '../support/ballast.js';
import { describeFiles, putFile, succeed } from '../support/drvm-files.js';
import { scaled } from '../support/lab.js';
import { describeWith } from '../support/requirements.js';
import { eventually, type Stack, startStack, untilRunning, words } from '../support/stack.js';

const SLOW_MS = 600_000;
/** The long form adds a file with remote extents, and a first attempt with a mistyped repository. */
const IS_LONG = scaled({ ci: false, lab: true });
const DRVMS = {
  aula: { nodes: 3, replicas: 2, cpu: 0.9, memoryMiB: 768, diskGiB: 3 },
  archivo: { cpu: 0.3, memoryMiB: 256 },
};

describeWith('restic')('A cluster of which only the backup repository is left', () => {
  let stack: Stack;
  beforeAll(async () => {
    stack = await startStack('--no-demo', '--no-portal');
  }, SLOW_MS);
  afterAll(() => stack?.stop(), SLOW_MS);

  it(
    'gets its users, DRVMs and files back by the steps of docs/operating/backups.md',
    async () => {
      await stack.rest('POST', 'tenants', { name: 'fisica' });
      const { password } = await stack.json(...words('user create ana --tenant fisica --role member'));
      const files = {};
      for (const [name, size] of Object.entries(DRVMS)) {
        await succeed(stack, 'drvms', { name, tenant: 'fisica', ...size });
        await putFile(stack, name, '/home/ana/medición 1.bin', randomBytes(3_000_001));
        await putFile(stack, name, '/home/ana/empty', '');
        files[name] = await describeFiles(stack, name);
        expect(files[name]).toHaveLength(3);
      }
      if (IS_LONG) {
        const run = async (...line: string[]) =>
          expect(await stack.drvs('run', 'aula', ...line)).toMatchObject({ code: 0 });
        await addBallast(run, stack.data, (await stack.rest('GET', 'drvms/aula')).body.id);
        files.aula = await describeFiles(stack, 'aula');
      }
      await succeed(stack, 'drvms/archivo/stop');
      const definitions = async () =>
        (await stack.list('drvms')).map(({ id, name, state, replicas, nodes }) => [
          id,
          name,
          state,
          replicas,
          nodes.map(({ node, cpu }) => [node, cpu]),
        ]);
      await untilRunning(stack, 'aula');
      const before = await definitions();
      const secret = await readFile(join(stack.data, 'secrets/api-key'));
      expect(await stack.json(...words('backup create --all'))).toHaveLength(3);

      const purged = await stack.drvs('down', '--purge', '--yes', '--data', stack.data);
      expect(purged.stderr).toContain(`the backups in ${stack.data}-backups are kept`);
      expect(existsSync(stack.data)).toBe(false);
      const repository = join(dirname(stack.data), 'rescued');
      await rename(`${stack.data}-backups`, repository);

      const up = (from: string) =>
        stack.drvs(
          ...words('up --detach --no-portal --port'),
          new URL(stack.url).port,
          '--data',
          stack.data,
          '--restore',
          from,
        );
      if (IS_LONG)
        expect(await up('mistyped')).toMatchObject({
          code: 1,
          stderr: expect.stringContaining('there is no backup repository at'),
        });
      const restored = await up(repository);
      expect(restored).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('drvs backup restore --lost'),
      });
      await eventually(
        'the loss shows',
        async () => (await stack.rest('GET', 'drvms/aula')).body.state !== 'running',
      );
      expect((await stack.rest('GET', 'drvms/aula/files?list=true&path=/home')).status).not.toBe(200);
      expect(await stack.json(...words('backup restore --lost'))).toMatchObject([
        { isRestored: true },
        { isRestored: true },
      ]);

      expect(await readFile(join(stack.data, 'secrets/api-key'))).toEqual(secret);
      const signIn = () => stack.rest('POST', 'auth/login', { name: 'ana', password });
      expect((await signIn()).body.code).toBe('AccountInactive');
      await stack.json(...words('recovery confirm --yes'));
      expect((await signIn()).status).toBe(200);
      await untilRunning(stack, 'aula');
      expect(await definitions()).toEqual(before);
      expect(await stack.json(...words('backup restore --lost'))).toMatchObject([
        { drvm: 'archivo', isRestored: false },
      ]);
      await succeed(stack, 'drvms/archivo/start');
      for (const name of Object.keys(DRVMS)) expect(await describeFiles(stack, name)).toEqual(files[name]);
      await eventually('aula has an in-sync replica', async () =>
        (await stack.rest('GET', 'drvms/aula')).body.nodes.some(
          ({ isHome, isInStep }) => isInStep && !isHome,
        ),
      );
      expect((await stack.drvs('audit', '--verify')).code).toBe(0);
      expect((await stack.list('events?limit=500')).map(({ kind }) => kind)).toContain('backup.restored');
      expect(await up(repository)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('nothing was restored'),
      });
    },
    SLOW_MS,
  );
});

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { memberToken } from '../../support/member-token.js';
import { eventually, type Stack, words } from '../../support/stack.js';

const SLOW_MS = 240_000;

export function describeNewcomers(stackOf: () => Stack) {
  describe('a DRVM that was made with only a name and sizes', () => {
    const tokens = {};
    const local = (name: string, text?: string) => {
      const path = join(stackOf().data, '..', name);
      if (text !== undefined) writeFileSync(path, text);
      return path;
    };
    const as = (name: string, line: string, ...more: string[]) =>
      stackOf().drvsAs(tokens[name], ...words(line), ...more);
    const succeed = async (name: string, line: string, ...more: string[]) => {
      const result = await as(name, line, ...more);
      expect(result).toMatchObject({ code: 0 });
      return result.stdout;
    };

    beforeAll(async () => {
      const stack = stackOf();
      await stack.json(...words('drvm create lab --tenant demo --cpu 1 --memory 1Gi'));
      for (const name of ['ana', 'beto']) {
        const { password } = (await stack.rest('POST', 'users', { name, tenant: 'demo', role: 'member' }))
          .body;
        tokens[name] = await memberToken(stack, name, password);
      }
    }, SLOW_MS);
    afterAll(() => stackOf().json(...words('drvm delete lab --yes')), SLOW_MS);

    it(
      'gives each member a private home, which `lab:` names',
      async () => {
        for (const name of ['ana', 'beto']) await succeed(name, `cp ${local('key', name)} lab:`);
        await succeed('ana', `cp ${local('key')} lab:second`);
        expect(await succeed('ana', 'run lab sh -c', 'pwd; cat key second')).toBe('/home/ana\nanabeto');
        await succeed('beto', `cp lab:~/key ${local('back')}`);
        expect(readFileSync(local('back'), 'utf8')).toBe('beto');
        for (const line of [
          'cp lab:/home/ana/key -',
          'run lab cat /home/ana/key',
          `cp ${local('key')} lab:/home/ana/`,
        ])
          expect(await as('beto', line)).toMatchObject({
            code: 1,
            stderr: expect.stringMatching(/does not permit|Permission denied/),
          });
      },
      SLOW_MS,
    );

    it(
      'names the home when it refuses a write to /home',
      async () => {
        mkdirSync(local('tree'));
        local('tree/file', '');
        for (const source of [local('key', ''), `-r ${local('tree')}`])
          for (const target of ['lab:/home/', 'lab:/home/new'])
            expect(await as('ana', `cp ${source} ${target}`)).toMatchObject({
              code: 1,
              stderr: expect.stringContaining('Your folder is /home/ana'),
            });
      },
      SLOW_MS,
    );

    it(
      'runs a local script, and a job through a drain, which a colleague cannot cancel',
      async () => {
        const stack = stackOf();
        expect(await succeed('beto', `run lab ${local('who.sh', '#!/bin/sh\nid -un\n')}`)).toBe('beto\n');
        const script =
          '#!/bin/sh\n#SBATCH -o out\necho began; until [ -e go ]; do sleep 0.2; done; echo ended\n';
        const { id } = JSON.parse(await succeed('ana', `job submit lab ${local('job.sh', script)} --json`));
        const output = async () => (await as('ana', 'cp lab:out -')).stdout;
        await eventually('the job begins', async () => (await output()) === 'began\n');
        expect((await as('beto', `job cancel lab ${id}`)).code).toBe(1);

        const nodeOfJob = async () => (await stack.list('drvms/lab/processes')).find(({ job }) => job)?.node;
        const node = await nodeOfJob();
        await stack.json('node', 'drain', node);
        expect([undefined, node]).not.toContain(await nodeOfJob());
        await succeed('ana', `cp ${local('go', '')} lab:`);
        await eventually('the job ends', async () => (await output()) === 'began\nended\n');
        await stack.json('node', 'restore', node);
      },
      SLOW_MS,
    );
  });
}

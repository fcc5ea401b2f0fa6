import { chmodSync, globSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, jest, test } from '@jest/globals';
import { Restic } from '../../apps/api/src/backups/repository/restic.js';
import { manifestsIn, tagOf, volumesOf } from '../../apps/api/src/backups/repository/stored-backup.js';
import { succeed } from '../support/drvm-files.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { words } from '../support/stack.js';
import { stackSql } from '../support/stack-sql.js';
import { rest, SLOW_MS, setUpSite, stack } from './interactive/site.js';
import { cli, drvs, sh, submit, until, untilJob } from './people/lab.js';

jest.setTimeout(SLOW_MS);

const LARGE_BYTES = 40_000_000;

describeAsRoot('The backups of a linux DRVM', () =>
  describeWith(
    'restic',
    'ssh',
    'acl',
  )('with personal accounts and a queue', () => {
    // restic stores no volume while the file `closed` exists, which keeps a backup in the middle of its files.
    const gate = mkdtempSync(join(tmpdir(), 'drvs-gate-'));
    const wait = `case "$*" in *--tag=volume:*) touch ${gate}/reached; while [ -e ${gate}/closed ]; do sleep 0.1; done;; esac`;
    writeFileSync(join(gate, 'restic'), `#!/bin/sh\n${wait}\nexec restic "$@"\n`, { mode: 0o755 });
    chmodSync(gate, 0o777);
    setUpSite(
      'drvm create lab --tenant fisica --owner ana --dvos linux --accounts personal --cpu 2 --memory 600Mi --nodes node1',
      () => startLinuxStack(2, { DRVS_SSH_PORT: '0', DRVS_RESTIC: join(gate, 'restic') }),
    );
    afterAll(() => rmSync(gate, { recursive: true }));

    const snapshots = () =>
      new Restic('restic', { location: `${stack.data}-backups` }, new AbortController().signal).snapshots();
    const backUp = async () =>
      rest('GET', `backups/${(await succeed(stack, 'backups', { drvm: 'lab' })).id}`);
    let first: string;
    let waiting: number;

    test('let jobs start, and continue when the primary’s node is drained', async () => {
      await sh('ana', `head -c ${LARGE_BYTES} /dev/urandom >a-large; md5sum a-large >sum`);
      waiting = await submit('ana', '--mem=60 --hold', 'echo ran >>log');
      writeFileSync(join(gate, 'closed'), '');
      first = (await rest('POST', 'backups', { drvm: 'lab' })).id;
      await until('it reads', async () => globSync(`${gate}/reached`).length > 0);
      await untilJob(await submit('ana', '--mem=60', 'true'), { state: 'COMPLETED' });
      await drvs('node drain node1');
      rmSync(join(gate, 'closed'));
      await drvs(`op wait ${first}`);
      const { readBytes, bytes, jobs } = await rest('GET', `backups/${first}`);
      expect({ readBytes, jobs }).toEqual({ readBytes: bytes, jobs: 1 });
    });

    test('bring back a job that has run since as held, in place and in a new DRVM', async () => {
      const second = await backUp();
      expect(second.readBytes).toBeLessThan(1_000);
      await sh('ana', `scontrol release ${waiting}`);
      await untilJob(waiting, { state: 'COMPLETED' });
      await succeed(stack, `backups/${second.id}/restore`, { name: 'twin', cpu: 1, nodes: 1 });
      await drvs(`backup delete ${first} --yes`);
      const { result } = await succeed(stack, `backups/${second.id}/restore`, {});
      expect(result.warnings).toEqual([expect.stringContaining('held: 1')]);
      for (const name of ['lab', 'twin']) {
        expect(await rest('GET', `drvms/${name}/jobs/${waiting}`)).toMatchObject({
          state: 'PENDING',
          reason: 'JobHeldUser',
          detail: expect.stringContaining('restored from a backup'),
        });
        const script = `md5sum -c sum; [ ! -e log ]; scontrol release ${waiting}; until [ -s log ]; do sleep 0.1; done; cat log`;
        expect(await cli('ana', 'run', name, 'sh', '-ec', script)).toMatchObject({
          stdout: 'a-large: OK\nran\n',
        });
      }
      await drvs('drvm delete twin --yes');
    });

    test('are all damaged with a volume that they share, and the next one reads every file', async () => {
      const [older, newer] = [await backUp(), await backUp()];
      const [{ snapshot }] = volumesOf(manifestsIn(await snapshots())[0]);
      renameSync(globSync(`${stack.data}-backups/snapshots/${snapshot}*`)[0], join(gate, 'lost'));
      expect((await backUp()).readBytes).toBeGreaterThan(LARGE_BYTES);
      expect(await stack.drvs(...words(`backup verify ${older.id}`))).toMatchObject({ code: 1 });
      expect(await rest('GET', `backups/${newer.id}`)).toMatchObject({ state: 'damaged' });
    });

    test('are verified on schedule, and leave no volume behind when they are deleted', async () => {
      const manual = await stack.list('backups');
      await drvs('backup schedule @yearly');
      await until('the next run is known', async () => (await rest('GET', 'backups/repository')).nextRunAt);
      await stackSql(stack, 'UPDATE backup_state SET next_run_at = now()');
      const scheduled = await until('a scheduled backup is verified', async () =>
        (await stack.list('backups?drvm=lab')).find(
          ({ isScheduled, state }) => isScheduled && state === 'verified',
        ),
      );
      await drvs('backup schedule off');
      expect(scheduled.readBytes).toBeLessThan(1_000);
      for (const { id } of manual) await drvs(`backup delete ${id} --yes`);
      const left = await snapshots();
      expect(left.flatMap((each) => tagOf(each, 'volume:') ?? []).sort()).toEqual(
        manifestsIn(left)
          .flatMap(volumesOf)
          .map(({ name }) => name)
          .sort(),
      );
      await succeed(stack, `backups/${scheduled.id}/verify`);
    });

    test('bring back the output of runs and extended attributes after an automatic deletion', async () => {
      await drvs(
        'drvm create brief --tenant fisica --owner ana --dvos linux --cpu 0.5 --memory 300Mi --nodes 1 --lease 1d',
      );
      const scripts = ['seq 500000', 'touch tagged; setfattr -n user.origin -v lab tagged; echo short'];
      for (const script of scripts) {
        const { pid } = await rest(
          'POST',
          'drvms/brief/processes',
          { program: 'sh', args: ['-ec', script] },
          'ana',
        );
        await rest('GET', `drvms/brief/processes/${pid}/wait`);
      }
      const outputsOf = (name) => Promise.all(['1', '2'].map((run) => cli('ana', 'output', name, run)));
      const before = await outputsOf('brief');
      expect(before.map(({ stdout }) => stdout.length)).toEqual([3_388_895, 6]);
      await drvs('drvm suspend brief');
      await stackSql(
        stack,
        `UPDATE lease SET state = 'ended', starts_at = '2020-01-01', ends_at = '2020-02-01', ended_at = '2020-02-01'`,
      );
      const { id } = await until('it is deleted', async () => (await stack.list('final-backups'))[0]);
      await succeed(stack, `backups/${id}/restore`, { name: 'again' });
      expect(await outputsOf('again')).toEqual(before);
      expect(
        await cli('ana', ...words('run again getfattr --only-values -n user.origin tagged')),
      ).toMatchObject({
        stdout: 'lab',
      });
    });
  }),
);

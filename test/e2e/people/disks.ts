import { globSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { rest, run, SLOW_MS, stack } from '../interactive/site.js';
import {
  drvs,
  ended,
  gate,
  move,
  open,
  outputOf,
  printed,
  sh,
  start,
  submit,
  taskOf,
  until,
  untilJob,
  untilOutput,
} from './lab.js';

jest.setTimeout(SLOW_MS);

const untilState = (state) => until(state, async () => (await rest('GET', 'drvms/lab')).state === state);
const untilStopped = (pid) =>
  until('its owner is told', async () =>
    (await stack.list('events?order=newest')).some(
      ({ data, text }) => data?.pid === pid && text.includes('was stopped because'),
    ),
  );

export function diskTests() {
  test('scratch has a hard size, is no memory, and follows its job through a move and a suspension', async () => {
    const describe = 'stat -c %i $TMPDIR/big; md5sum <$TMPDIR/big';
    const id = await submit(
      'ana',
      '--mem=60 --tmp=150M',
      `exec 3>$TMPDIR/open; head -c 100M /dev/urandom >$TMPDIR/big; ${describe}; ${gate('scratch')}
       echo kept >&3; ${describe}; cat $TMPDIR/open; head -c 100M /dev/zero >$TMPDIR/more; true`,
    );
    await untilOutput('ana', id, / -\n/);
    const before = await outputOf('ana', id);
    await move(await taskOf(id));
    await drvs('drvm suspend lab');
    await drvs('drvm resume lab');
    await open('scratch');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toMatch(new RegExp(`^${before}${before}kept\n.*No space left`));
    await until(
      'no image is left',
      async () => globSync(`${stack.data}/{nodes/*,pool/drvms/*}/scratch/*`).length === 0,
    );
  });

  test('an endless writer stops at the limit while others work, and continues when there is room', async () => {
    await sh('beto', 'fallocate -l 2000M ballast');
    const endless =
      'for part in $(seq 400); do head -c 1M /dev/zero; sleep 0.02; done >large; stat -c %s large';
    const { pid } = await start('ana', endless);
    await untilStopped(pid);
    await untilState('degraded');
    const [, size] = (await run("ssh lab@drvs 'echo note >small; cat small; stat -c %s large'")).split('\n');
    expect(size / 2 ** 20).toBeLessThan(300);
    await run('ssh lab@drvs rm ballast', 'beto');
    await ended(pid);
    await untilState('running');
    expect(await printed('ana', pid)).toBe(`${400 * 2 ** 20}\n`);
    await sh('ana', 'rm large');
  });

  labTest('no job starts while a backup reads the files', async () => {
    await sh('ana', 'head -c 600M /dev/urandom >ballast; touch /home/shared/log');
    const { id } = await rest('POST', 'backups', { drvm: 'lab' });
    const operation = () => rest('GET', `operations/${id}`);
    await until('it reads', async () => (await operation()).progress > 0.02);
    const job = await submit('ana', '--mem=60', 'rm ballast; echo ran >/home/shared/log');
    await drvs(`op wait ${id}`);
    await untilJob(job, { state: 'COMPLETED' });
    const { backup } = (await operation()).result;
    await drvs(`backup restore ${backup} --yes`);
    expect(await sh('ana', 'cat /home/shared/log; rm -v ballast')).toBe("removed 'ballast'\n");
  });

  test('a deleted file that grows by fallocate counts too', async () => {
    const script =
      "exec 3>hidden; rm hidden; for size in $(seq 2100 100 6000); do fallocate -l $size'M' /proc/self/fd/3; sleep 0.3; done";
    const { pid } = await start('ana', script);
    await untilStopped(pid);
    await rest('POST', `drvms/lab/processes/${pid}/kill`, { signal: 'KILL' }, 'ana');
    await untilState('running');
  });
}

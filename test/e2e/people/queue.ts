import { text } from 'node:stream/consumers';
import { expect, jest, test } from '@jest/globals';
import { SMTPServer } from 'smtp-server';
import { freePort } from '../../support/ports.js';
import { rest, run, SLOW_MS, stack } from '../interactive/site.js';
import { cli, refusalOf, sh, submit, until, untilJob } from './lab.js';

jest.setTimeout(SLOW_MS);

const control = (user, id, action) => rest('POST', `drvms/lab/jobs/${id}/control`, { action }, user);

export function queueTests() {
  test('more scratch space than a node has is refused at once', async () => {
    expect(await sh('ana', 'sbatch --exclusive --tmp=15000G --wrap true')).toMatch(
      /Temporary disk specification.*\n.*offers it \d nodes? with \d+M/,
    );
    await untilJob(await submit('beto', '--mem=60 --tmp=20M', 'true'), { state: 'COMPLETED' });
  });

  test('only a manager lifts a manager’s hold', async () => {
    const id = await submit('ana', '--hold --mem=60', 'true');
    expect(await control('carla', id, 'hold')).toMatchObject({ reason: 'JobHeldAdmin' });
    expect(await sh('ana', `scontrol uhold ${id}; scontrol release ${id}`)).toContain('held by a manager');
    expect(await cli('carla', 'job', 'uhold', 'lab', String(id))).toMatchObject({ code: 0 });
    await control('ana', id, 'release');
    await untilJob(id, { state: 'COMPLETED' });
  });
}

export function siteQueueTests() {
  test('a job from a login mails its submitter, and a manager cannot run it again', async () => {
    const mails = [];
    const smtp = new SMTPServer({
      authOptional: true,
      disabledCommands: ['STARTTLS'],
      onData: (stream, _session, done) => text(stream).then((mail) => done(null, `${mails.push(mail)}`)),
    });
    const port = await freePort();
    smtp.listen(port, '127.0.0.1');
    try {
      const server = { host: '127.0.0.1', port, from: 'drvs@example.org', requireTls: false };
      await stack.json('setting', 'set', 'mail.smtp', JSON.stringify(server));
      await rest('PATCH', 'users/ana', { email: 'ana@example.org' });
      const id = Number(
        await run('ssh lab@drvs sbatch --parsable --mem=60 -o /dev/null --mail-type=END --wrap true'),
      );
      expect(
        await until('it arrives', async () => mails.find((mail) => mail.includes(`Job ${id} `))),
      ).toContain('To: ana@example.org');
      expect(
        await refusalOf('carla', 'POST', `drvms/lab/jobs/${id}/control`, { action: 'requeue' }),
      ).toContain('only its owner can run a job again');
    } finally {
      smtp.close();
    }
  });
}

import { expect, jest, test } from '@jest/globals';
import { addPerson, rest, SLOW_MS, stack, tokens } from '../interactive/site.js';
import { cli, drvs, gate, refusalOf, sh, submit, untilJob } from './lab.js';

jest.setTimeout(SLOW_MS);

export function conversionTests() {
  test('gives the former files to the owner, and keeps the paths of folders', async () => {
    await sh('ana', 'mkdir data beto; echo old >data/table; chmod 600 data/table; echo his >beto/note');
    expect(await refusalOf('ana', 'PUT', 'drvms/lab/accounts', { accounts: 'personal' })).toContain(
      'needs manage access',
    );
    expect(await cli('carla', 'account', 'convert', 'lab', '--yes')).toMatchObject({ code: 0 });
    expect(await sh('ana', 'whoami; echo $USER $HOME; pwd; stat -c %a .; cat /home/data/table')).toBe(
      'ana\nana /home/ana\n/home/ana\n700\ncat: /home/data/table: Permission denied\n',
    );
    expect(await sh('beto', 'ls -A; ls -A /home/shared')).toBe('');
    expect(await sh('carla', 'echo new >>/home/data/table; cat data/table beto/note')).toBe(
      'old\nnew\nhis\n',
    );
  });
}

export function accountTests() {
  async function addDora() {
    await addPerson('dora');
    await rest('PUT', 'drvms/lab/shares/dora', { access: 'use' });
  }
  const attempt = () => stack.rest('POST', 'drvms/lab/processes', { program: 'true' }, tokens.dora);

  test('has no rights of a manager in its tasks once a limited token has used it', async () => {
    const id = await submit('ana', '--mem=100', gate('never'));
    const { token } = await rest('POST', 'tokens', { name: 'ci', drvm: 'lab', access: 'use' }, 'carla');
    const limited = await stack.drvsAs(token, 'run', 'lab', 'scancel', String(id));
    expect(limited).toMatchObject({ code: 1, stderr: expect.stringContaining('belongs to ana') });
    expect(await sh('carla', `scancel ${id}`)).toContain('drvs job cancel');
    expect(await cli('carla', 'job', 'cancel', 'lab', String(id))).toMatchObject({ code: 0 });
    await untilJob(id, { state: 'CANCELLED' });
  });

  test('has its job stopped while its person has no access', async () => {
    const id = await submit('beto', '--mem=100', gate('back'));
    await untilJob(id, { state: 'RUNNING' });
    await rest('DELETE', 'drvms/lab/shares/beto');
    await untilJob(id, { state: 'STOPPED', reason: 'InvalidAccount' });
    await sh('ana', 'touch /home/shared/back.open');
    await rest('PUT', 'drvms/lab/shares/beto', { access: 'use' });
    await untilJob(id, { state: 'COMPLETED' });
  });

  test('does not pass to a later user of its name, unless a manager says so', async () => {
    await addDora();
    const uid = await sh('dora', 'echo first >diary; id -u');
    await drvs('user remove dora --yes');
    await addDora();
    expect((await attempt()).body.detail).toContain('an earlier user of that name');
    expect(await drvs('account list lab')).toContainEqual(
      expect.objectContaining({ name: 'dora', state: 'left' }),
    );
    expect((await cli('dora', 'account', 'transfer', 'lab', 'dora')).stderr).toContain('needs manage access');
    await drvs('account transfer lab dora');
    expect(await sh('dora', 'cat diary')).toBe('first\n');

    await drvs('account retire lab dora');
    expect(await sh('dora', `ls -A; cat /home/dora.${uid.trim()}/diary`)).toMatch(
      /^cat: .*Permission denied\n$/,
    );
    expect(await sh('dora', 'id -u')).not.toBe(uid);
  });

  test('cannot be named root', async () => {
    await addPerson('root');
    await rest('PUT', 'drvms/lab/shares/root', { access: 'use' });
    const { body } = await stack.rest('POST', 'drvms/lab/processes', { program: 'true' }, tokens.root);
    expect(body.detail).toBe('root cannot be the name of an account in a DRVM');
  });
}

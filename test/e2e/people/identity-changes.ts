// A change of identity ends the sessions of the former one.
import { expect, jest, test } from '@jest/globals';
import { addPerson, begin, rest, run, SLOW_MS, stack } from '../interactive/site.js';
import { drvs, ended, start, untilJob } from './lab.js';

jest.setTimeout(SLOW_MS);

async function addMember(name) {
  await addPerson(name);
  await rest('PUT', `drvms/lab/shares/${name}`, { access: 'use' });
}

async function openShell(user) {
  const shell = begin('ssh lab@drvs "echo ready; cat"', user);
  await shell.shows('ready');
  return shell;
}

async function expectWorking(shell) {
  shell.type('still here\n');
  await shell.shows('still here');
}

const openConsole = (user) => rest('POST', 'drvms/lab/consoles', { rows: 24, columns: 80 }, user);

export function retirementTests() {
  test('ends its shells and consoles, unless a run keeps it from being retired', async () => {
    await addMember('elsa');
    const [shell, console, task] = [
      await openShell('elsa'),
      await openConsole('elsa'),
      await start('elsa', 'sleep 600'),
    ];
    await expect(drvs('account retire lab elsa')).rejects.toThrow('still has tasks or jobs');
    await expectWorking(shell);
    await rest('POST', `drvms/lab/processes/${task.pid}/kill`, { signal: 'KILL' });
    await ended(task.pid);
    await drvs('account retire lab elsa');
    expect((await shell.ended).code).not.toBe(0);
    expect((await stack.list('drvms/lab/processes')).map(({ pid }) => pid)).not.toContain(console.pid);
  });

  test('a removed user loses their login with what it runs, and their waiting job stays in the queue', async () => {
    await addMember('ines');
    await run(`ssh lab@drvs 'nohup sleep 600 >/dev/null 2>&1 & sbatch --hold --wrap true'`, 'ines');
    const login = (await stack.list('drvms/lab/processes')).find(({ command }) => command === 'login (ines)');
    const { id } = (await stack.list('drvms/lab/jobs')).find(({ user }) => user === 'ines');
    await drvs('user remove ines --yes');
    await ended(login.pid);
    await drvs(`job release lab ${id}`);
    await untilJob(id, { state: 'PENDING', reason: 'InvalidAccount' });
    await drvs(`job cancel lab ${id}`);
  });
}

/** Takes the site accounts of ana and beto. */
export function remappingTests(anas, betos) {
  test("a corrected mapping ends that user's shell, and not that of the account's owner", async () => {
    await addMember('gabi');
    await drvs(`user set gabi --site-account ${anas}`);
    const [wrong, owners] = [await openShell('gabi'), await openShell('ana')];
    await drvs(`user set gabi --site-account ${betos}`);
    expect(await wrong.ended).toMatchObject({
      code: 255,
      stderr: expect.stringContaining('your site account was changed'),
    });
    await expectWorking(owners);
    owners.close();
    expect(await run('ssh lab@drvs whoami', 'gabi')).toBe(`${betos}\n`);
    await drvs('user remove gabi --yes');
  });

  test('disabling a user ends their detached console', async () => {
    await addMember('hugo');
    await rest('PATCH', 'users/beto', { siteAccount: null });
    await drvs(`user set hugo --site-account ${betos}`);
    const console = await openConsole('hugo');
    await rest('PATCH', 'users/hugo', { disabled: true });
    await ended(console.pid);
    expect((await stack.list('drvms/lab/processes')).map(({ pid }) => pid)).not.toContain(console.pid);
    await drvs(`user set beto --site-account ${betos}`);
    await drvs('user remove hugo --yes');
  });

  test('a removed mapping ends a detached console, and leaves a run', async () => {
    const [console, task] = [await openConsole('beto'), await start('beto', 'sleep 600')];
    await rest('PATCH', 'users/beto', { siteAccount: null });
    await ended(console.pid);
    expect((await stack.list('drvms/lab/processes')).map(({ pid }) => pid)).toContain(task.pid);
    await rest('POST', `drvms/lab/processes/${task.pid}/kill`, { signal: 'KILL' });
    await drvs(`user set beto --site-account ${betos}`);
    expect(await run('ssh lab@drvs whoami', 'beto')).toBe(`${betos}\n`);
  });
}

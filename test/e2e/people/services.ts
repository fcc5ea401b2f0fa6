import { beforeAll, expect, jest, test } from '@jest/globals';
import { words } from '../../support/stack.js';
import { enter } from '../interactive/applications.js';
import { attempt, rest, SLOW_MS } from '../interactive/site.js';
import { cli, drvs, eventuallyPrints, sh, until } from './lab.js';

jest.setTimeout(SLOW_MS);

export const serviceOf = (name, user = 'ana') => rest('GET', `drvms/lab/services/${name}`, undefined, user);
export const service = (user, line) => cli(user, 'service', ...words(line));
/** Prints the page, or curl's exit code: 6 for an unknown name, 7 for a refused connection. */
export const GET_PAGE = 'curl -s web:8000/page || echo $?';

export function serviceTests() {
  beforeAll(() => drvs('project set lab optics --members ana,beto'), SLOW_MS);

  test('a web server is reached by its name and through the gateway, by its project only, also after a crash', async () => {
    await sh('ana', 'echo hello >page');
    expect(
      await service('ana', 'add lab web --port 8000 --share optics -- python3 -m http.server'),
    ).toMatchObject({
      code: 0,
      stdout: 'web is running\n',
    });
    await eventuallyPrints('beto', GET_PAGE, /^hello/);
    expect(await sh('carla', GET_PAGE)).toBe('7\n');
    const { pid, application } = await serviceOf('web', 'beto');
    const browser = await enter(application, 'beto');
    expect((await browser.get('/page')).text).toBe('hello\n');
    const tunnel = `printf 'GET /page HTTP/1.0\\r\\n\\r\\n' | ssh -W web:8000 lab@drvs`;
    expect((await attempt(tunnel, 'beto')).stdout).toContain('hello');
    expect((await attempt(tunnel, 'carla')).code).toBe(255);
    expect((await service('carla', 'open lab web')).stderr).toContain('is not shared with you');
    expect((await service('beto', 'logs lab web')).stderr).toContain('belongs to ana');

    await cli('ana', 'kill', 'lab', String(pid), 'KILL');
    await until('it runs again', async () => (await serviceOf('web')).pid > pid);
    await eventuallyPrints('beto', GET_PAGE, /^hello/);
    expect((await service('ana', 'logs lab web')).stdout).toMatch(
      /Serving HTTP.*GET \/page.*SIGKILL.*Serving HTTP/s,
    );

    await drvs('project set lab optics --members ana');
    await eventuallyPrints('beto', GET_PAGE, /^7/);
    await until('the gateway refuses', async () => (await browser.get('/page')).status === 403);
    expect((await service('ana', 'remove lab web')).stdout).toBe('web removed\n');
    await eventuallyPrints('ana', GET_PAGE, /^6/);
  });

  test('scrontab installs, edits, lists and removes a crontab', async () => {
    const script = `scrontab -l; printf '#SCRON -J nightly\\r\\n@daily true\\r\\n' | scrontab
      EDITOR='sed -i s/daily/weekly/' scrontab -e; scrontab -l
      EDITOR='sed -i s/weekly/often/' scrontab -e 2>&1 | cut -c-40
      until [ $(squeue -h | wc -l) = 1 ]; do sleep 0.1; done; squeue -ho '%j %T %r'
      scancel -n nightly; scrontab -l; scrontab -r; scrontab -l`;
    expect((await sh('ana', script)).trim().split('\n')).toEqual([
      'no crontab for ana',
      '#SCRON -J nightly',
      '@weekly true',
      'scrontab: error: line 2 of the crontab: ',
      'scrontab: error: For example: 30 2 * * 1',
      'scrontab: the crontab is unchanged, and ',
      'nightly PENDING BeginTime',
      '#DISABLED: #SCRON -J nightly',
      '#DISABLED: @weekly true',
      'no crontab for ana',
    ]);
  });
}

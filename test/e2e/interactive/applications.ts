import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, test } from '@jest/globals';
import { keepScreenshot, launchBrowser } from '../../support/browser.js';
import { labTestWith } from '../../support/lab.js';
import { eventually } from '../../support/stack.js';
import { rest, run, SLOW_MS, stack, tokens, WAIT_MS } from './site.js';

const ticketFor = async (application, user = 'ana', drvm = 'lab') =>
  new URL(
    await eventually(
      'it is ready',
      async () => (await rest('POST', `drvms/${drvm}/applications/${application}`, undefined, user)).url,
      WAIT_MS,
    ),
  );

/** As a browser does for a name below localhost. */
const send = ({ host, port }, path, headers = {}, body?) =>
  request({
    host: '127.0.0.1',
    port,
    path,
    method: body ? 'POST' : 'GET',
    agent: false,
    headers: { host, ...headers },
  }).end(body);

async function get(...args: Parameters<typeof send>) {
  const [response] = await once(send(...args), 'response');
  return { status: response.statusCode, headers: response.headers, text: await text(response) };
}

export async function enter(application, user?, drvm?) {
  const url = await ticketFor(application, user, drvm);
  const cookie = (await get(url, url.pathname + url.search)).headers['set-cookie'][0].split(';')[0];
  return {
    url,
    cookie,
    get: (path, headers = {}, body?) => get(url, path, { cookie, ...headers }, body),
    socket: async () =>
      (await once(send(url, '/', { cookie, connection: 'upgrade', upgrade: 'websocket' }), 'upgrade'))[1],
  };
}

export function applicationTests() {
  beforeAll(async () => {
    const server = fileURLToPath(new URL('server.py', import.meta.url));
    await run(
      `ssh lab@drvs 'mkdir -p .local/bin; cd .local/bin; cat >jupyter-lab; printf "#!/bin/sh\\nexit 3" >code-server; chmod +x *' <${server}`,
    );
  });

  test('has its own origin, and neither gets a credential of DRVS nor sets one', async () => {
    const app = await enter('jupyterlab');
    expect(app.url.hostname).toMatch(/^jupyterlab-\w{32}\.localhost$/);
    const credentials = {
      cookie: `drvs_session=mine; ${app.cookie}; own=1`,
      authorization: `Bearer ${tokens.ana}`,
    };
    const { text: seen, headers } = await app.get('/api/v1/auth/me', credentials, Buffer.alloc(3_000_000));
    expect(JSON.parse(seen)).toMatchObject({
      path: '/api/v1/auth/me',
      size: 3_000_000,
      cookie: 'own=1',
      host: app.url.host,
    });
    expect(seen).not.toContain('drvs_');
    expect(headers['set-cookie']).toEqual(['own=1; Path=/']);
    expect(headers['clear-site-data']).toBeUndefined();
    const many = await Promise.all(Array.from({ length: 60 }, (_, at) => app.get(`/${at}`)));
    expect(many.map((each) => JSON.parse(each.text).path)).toEqual(many.map((_, at) => `/${at}`));
  });

  test('admits a ticket once and a cookie on its host only, and no page of another origin', async () => {
    const app = await enter('jupyterlab');
    const port = await ticketFor('61888');
    const refusals = await Promise.all([
      get(app.url, app.url.pathname + app.url.search),
      get(app.url, port.pathname + port.search),
      app.get('/', { origin: port.origin }, 'x'),
      app.get('/', { 'sec-fetch-site': 'same-site', 'sec-fetch-dest': 'script' }),
      get(port, '/', { cookie: app.cookie }),
      get(port, '/', { cookie: `drvs_app${port.port}=${port.searchParams.get('ticket')}` }),
      get(app.url, '/'),
    ]);
    expect(refusals.map(({ status }) => status)).toEqual([403, 403, 403, 403, 401, 401, 401]);
    expect((await (await enter('61888')).get('/')).status).toBe(200);
  });

  test('that never listens is refused with the cause', async () => {
    await expect(rest('POST', 'drvms/lab/applications/4321')).rejects.toThrow(
      'nothing accepts connections on port 4321',
    );
    expect((await stack.drvs('app', 'open', 'lab', 'vscode')).stderr).toContain(
      'VS Code ended before it accepted a connection: exit code 3',
    );
  });

  test('acts as the person who opened it, and is stopped for that person only', async () => {
    await rest('PUT', 'drvms/lab/shares/beto', { access: 'use' });
    const [ana, beto] = await Promise.all(['ana', 'beto'].map((user) => enter('jupyterlab', user)));
    const shell = async (app, line) => JSON.parse((await app.get('/', { 'x-run': line })).text).output;
    for (const app of [ana, beto]) await shell(app, 'sbatch --hold --mem=50M --wrap true');
    // One's own jobs stand under $USER.
    expect(await shell(ana, 'squeue -h -o %u | sort')).toBe('beto\nuser');
    expect(await shell(beto, 'scancel --me; squeue -h -o %u')).toBe('ana');
    expect(await shell(beto, 'basename $JUPYTERLAB_WORKSPACES_DIR')).toBe('beto');

    const stop = () => rest('DELETE', 'drvms/lab/applications/jupyterlab', undefined, 'beto');
    await stop();
    await expect(stop()).rejects.toThrow('that of ana was not stopped');
    expect((await beto.get('/api/kernels')).status).toBe(404);
    await expect(rest('POST', 'drvms/lab/applications/61888', undefined, 'beto')).rejects.toThrow(
      'nothing accepts',
    );
    expect(await shell(ana, 'scancel --me; squeue -h')).toBe('');
    await rest('DELETE', 'drvms/lab/applications/jupyterlab');
    expect((await ana.get('/api/kernels')).status).toBe(404);
  });

  labTestWith('desktop', 'chromium')(
    'that is a desktop shows its screen in a browser, and only to its owner',
    async () => {
      await run(`ssh lab@drvs 'printf "#!/bin/sh\\nexec sleep 600" >.xsession; chmod +x .xsession'`);
      await rest('PUT', 'drvms/lab/shares/beto', { access: 'use' });
      await using browser = await launchBrowser();
      const page = await browser.newPage();
      await page.goto(String(await ticketFor('desktop')));
      await page.locator('html.noVNC_connected canvas').waitFor();
      await keepScreenshot(page, 'desktop');
      await expect(rest('POST', 'drvms/lab/applications/61080', undefined, 'beto')).rejects.toThrow(
        'nothing accepts',
      );
      await rest('DELETE', 'drvms/lab/applications/desktop');
    },
    SLOW_MS,
  );

  test('follows the shares of its DRVM', async () => {
    const app = await enter('jupyterlab', 'beto');
    const closed = once((await app.socket()).resume(), 'end');
    await rest('PUT', 'drvms/lab/shares/beto', { access: 'view' });
    await closed;
    // The DRVM may end the application before the gateway has ended the visit, with its open requests.
    const response = await eventually('the visit has ended', async () => {
      const each = await app.get('/');
      return each.status < 500 && each;
    });
    expect(response).toMatchObject({ status: 403, text: expect.stringContaining('needs use access') });
  });
}

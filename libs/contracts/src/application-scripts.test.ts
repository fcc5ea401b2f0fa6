import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { labTestWith } from '../../../test/support/lab.js';
import { freePort } from '../../../test/support/ports.js';
import { eventually } from '../../../test/support/stack.js';
import { APPLICATIONS, SiteApplication } from './applications.js';

let home: string;
let env: Record<string, string>;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'drvs-scripts-'));
  env = { HOME: home, TMPDIR: join(home, 'tmp'), PATH: `${home}:/usr/bin:/bin` };
  mkdirSync(env.TMPDIR);
});
afterEach(() => rmSync(home, { recursive: true }));

const install = (name, script) => writeFileSync(join(home, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });

// RStudio Server is in neither conda-forge nor Debian. The stand-in prints what it was given.
test("RStudio Server gets the application's port on localhost, and keeps its state in a private folder", () => {
  install(
    'rserver',
    'printf "%s\\n" "$@" "USER=$USER"; cd "$TMPDIR"/*; stat -c mode=%a .; cat database.conf',
  );
  const { argv, port } = APPLICATIONS.rstudio;
  const output = execFileSync(argv[0], argv.slice(1), { env, encoding: 'utf8' });
  const { username } = userInfo();
  expect(output.replaceAll(new RegExp(`${env.TMPDIR}/[^/\\n]+`, 'g'), 'RUN').split('\n')).toEqual(
    expect.arrayContaining([
      ...['--server-daemonize=0', '--www-address=127.0.0.1', `--www-port=${port}`],
      ...['--auth-none=1', `--server-user=${username}`, `USER=${username}`],
      ...['--server-data-dir=RUN', '--database-config-file=RUN/database.conf', 'directory=RUN', 'mode=700'],
    ]),
  );
  expect(readdirSync(env.TMPDIR)).toEqual([]);
});

test('a site may keep an application named rstudio or desktop, but none named jupyterlab', () => {
  const isValid = (name) =>
    SiteApplication.safeParse({ name, title: name, command: 'true', port: 8_787 }).success;
  expect(['rstudio', 'desktop', 'jupyterlab'].map(isValid)).toEqual([true, true, false]);
});

labTestWith('desktop')(
  'the desktop serves its screen on one TCP port, and ends when its person logs out',
  async () => {
    install('.xsession', 'echo $$ >~/session; exec sleep 120');
    const port = await freePort();
    const [shell, ...args] = APPLICATIONS.desktop.argv.with(-1, String(port));
    const desktop = spawn(shell, args, { env, stdio: 'ignore', detached: true });
    using _ = { [Symbol.dispose]: () => desktop.kill() };
    const get = (path) => fetch(`http://127.0.0.1:${port}/${path}`).then((response) => response.text());
    expect(await eventually('it listens', () => get('').catch(() => ''), 60_000)).toContain(
      'url=vnc.html?autoconnect=1',
    );
    expect(await get('vnc.html')).toContain('noVNC');

    const socket = new WebSocket(`ws://127.0.0.1:${port}/websockify`);
    const [{ data }] = await once(socket, 'message');
    expect(await data.text()).toBe('RFB 003.008\n');
    socket.close();

    const pids = execFileSync('pgrep', ['-g', String(desktop.pid)], { encoding: 'utf8' }).match(/\d+/g);
    const listeners = execFileSync('ss', ['-Hltnp'], { encoding: 'utf8' })
      .split('\n')
      .filter((line) => pids.some((pid) => line.includes(`pid=${pid},`)));
    expect(listeners.map((line) => line.split(/ +/)[3])).toEqual([`127.0.0.1:${port}`]);

    process.kill(Number(readFileSync(join(home, 'session'), 'utf8')));
    await once(desktop, 'exit');
    expect(readdirSync(env.TMPDIR)).toEqual([]);
  },
  120_000,
);

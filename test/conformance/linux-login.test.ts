// The server of a login task, built with a short time to linger, in namespaces with their own /tmp and /dev/shm.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SOURCES } from '../../libs/dvos/src/supervisor/host/init-program.js';
import { describeWith } from '../support/requirements.js';

const MAIN = `#include "login.h"
int main(void) { return login_server_main(); }
void login_session(int connection, const char *key) { _exit(0); }`;
const BIND_SOCKET = `perl -MIO::Socket::UNIX -e 'IO::Socket::UNIX->new(Local => "/tmp/tmux-1000/default") or die'`;
/** Each poll that times out is a chance to end, so the shell waits until the server has slept 20 times. */
const OUTLASTS = `until [ "$(awk '/^voluntary_ctxt/ { print $2 }' /proc/$!/status)" -gt 20 ]; do kill -0 $!; sleep 0.02; done`;

describeWith('cc')('a login task without processes', () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync('/tmp/drvs-login-');
    writeFileSync(`${folder}/main.c`, MAIN);
    const sources = [`${folder}/main.c`, `${SOURCES}/login-server.c`, `${SOURCES}/system.c`];
    execFileSync('cc', ['-DLINGER_MS=5', `-I${SOURCES}`, '-o', `${folder}/server`, ...sources]);
  }, 120_000);
  afterAll(() => rmSync(folder, { recursive: true }));

  const inLogin = (script) =>
    execFileSync(
      'unshare',
      ['-Urmn', 'sh', '-ec', `mount -t tmpfs x /tmp; mount -t tmpfs x /dev/shm; ${script}`],
      {
        cwd: folder,
        env: { PATH: process.env.PATH, HOME: '.', DRVS_LOGIN_KEY: 'key' },
        encoding: 'utf8',
        timeout: 60_000,
      },
    );

  test('ends although a dead socket, a link and empty folders are left', () => {
    const leftovers = `mkdir -p /tmp/tmux-1000 /dev/shm/a/b; ${BIND_SOCKET}; ln -s /etc/passwd /tmp/link`;
    expect(inLogin(`${leftovers}; ./server; echo ended`)).toBe('ended\n');
  }, 120_000);

  test.each(['/tmp/a', '/dev/shm/a'])(
    'lasts until the last file in %s is removed',
    (path) => {
      const script = `mkdir ${path}; touch ${path}/file; ./server & ${OUTLASTS}; rm ${path}/file; wait $!; echo ended`;
      expect(inLogin(script)).toBe('ended\n');
    },
    120_000,
  );

  test('saves its files in the home when it is asked to leave', () => {
    const script = `echo result >/tmp/file; ./server & ${OUTLASTS}; kill -URG $!; wait $!; cat login-files-*/tmp/file`;
    expect(inLogin(script)).toBe('result\n');
  }, 120_000);
});

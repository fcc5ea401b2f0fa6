import { expect, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { freePort } from '../../support/ports.js';
import { eventually } from '../../support/stack.js';
import { addPerson, attempt, begin, rest, run, SLOW_MS, stack } from './site.js';

export function sshTests() {
  test(
    'starts the DRVM, and runs a command with its three streams and its exit code',
    async () => {
      expect(await attempt(`echo año | ssh lab@drvs 'cat; pwd; echo no >&2; exit 7'`)).toEqual({
        code: 7,
        stdout: 'año\n/home\n',
        stderr: 'no\n',
      });
      expect((await attempt(`ssh lab@drvs 'kill -9 $$'`)).code).toBe(137);
      await run('head -c 20000000 /dev/urandom >big; ssh lab@drvs cat <big | (sleep 1; cmp - big)');
      const { items } = await rest('GET', 'audit?action=ssh.login');
      expect(items[0]).toMatchObject({ actor: 'user/ana', object: 'drvm/lab' });
    },
    SLOW_MS,
  );

  test('gives a terminal with job control, and nohup outlives it', async () => {
    const shell = begin('ssh -tt lab@drvs');
    shell.type(
      'nohup sleep 987 >/dev/null 2>&1 & echo $TERM $SSH_TTY; sh -c "echo up$((1+1)); exec sleep 99"\n',
    );
    await shell.shows('Network: this DRVM');
    await shell.shows('xterm /dev/pts/');
    await shell.shows('up2');
    shell.type('\x03');
    await shell.shows('^C');
    shell.type('exit\n');
    expect((await shell.ended).code).toBe(130);
    expect(await run(`ssh lab@drvs 'pkill -cf "^sleep 987"'`)).toBe('1\n');
  });

  test(
    'copies trees with scp and rsync, with their modes and times',
    async () => {
      await run(`mkdir -p 'tree/a b' tree/empty; cp big tree; : >tree/none; echo 1 >'tree/a b/ñ'; chmod 500 'tree/a b/ñ'
      find tree -exec touch -d 2020-01-02 {} +
      facts() { (cd $1; find . -type f -printf '%p %m %T@\\n' | sort); }
      check() { diff -r tree $1; diff <(facts tree) <(facts $1); }
      scp -rp tree lab@drvs: && scp -rp 'lab@drvs:~/tree' by-scp && check by-scp
      rsync -a tree/ lab@drvs:other/ && rsync -a lab@drvs:other/ by-rsync && check by-rsync`);
      expect(await run(`echo short >small; scp small lab@drvs:tree/big; ssh lab@drvs cat tree/big`)).toBe(
        'short\n',
      );
    },
    SLOW_MS,
  );

  test('serves sftp with OpenSSH’s extensions, and shows only what a shell sees', async () => {
    const sftp = (lines) => `printf '${lines}' | sftp -qb - lab@drvs`;
    await run(
      `head -c 1500000 big >part; ${sftp('mkdir d\nput part d/f\nreput big d/f\nrename d/f d/g\nchmod 600 d/g\nln -s g d/l\nget d/l whole')}; cmp big whole`,
    );
    expect(await run(sftp('ls -l d'))).toMatch(/^-rw------- .* 20000000 .*g\nlrwx.*l$/m);
    await run(
      `${sftp('ln d/g d/h\nrm d/h\nrm d/l\nrm d/g\nrmdir d')}; ssh lab@drvs 'test ! -e d && ln -s ../state up'
      scp lab@drvs:/etc/passwd accounts; ssh lab@drvs cat /etc/passwd | cmp - accounts`,
    );
    for (const copy of [
      'lab@drvs:/etc/shadow got',
      'small lab@drvs:up/x',
      'small lab@drvs:/usr/x',
      'small lab@drvs:missing/',
    ])
      expect((await attempt(`scp ${copy}`)).code).toBe(1);
    await run('test ! -e got; ssh lab@drvs test ! -e missing');
  });

  test('keeps to the file that scp has opened when a program gives its name to another', async () => {
    await run(`ssh lab@drvs 'cp other/big from; echo new | tee new1 >new2'
      scp -l 60000 lab@drvs:from down & down=$!
      scp -l 60000 big lab@drvs:to & up=$!
      until test -s down; do sleep 0.02; done
      ssh lab@drvs 'mv new1 from; until test -s to; do sleep 0.02; done; mv to moved; mv new2 to'
      wait $down; wait $up; cmp big down
      ssh lab@drvs 'cmp moved other/big && echo new | cmp - to && rm from to moved'`);
  });

  test('offers no SHA-1, group18 or group exchange', async () => {
    for (const option of [
      '-c aes128-ctr -m hmac-sha1,hmac-sha1-etm@openssh.com',
      '-oKexAlgorithms=diffie-hellman-group18-sha512,diffie-hellman-group-exchange-sha256',
    ])
      expect((await attempt(`ssh ${option} lab@drvs true`)).stderr).toContain('no matching');
    expect(await run('ssh -v lab@drvs true 2>&1 | grep -o "cipher: [^ ]*"')).toBe(
      'cipher: aes128-gcm@openssh.com\n'.repeat(2),
    );
    await run('ssh -c aes128-ctr -oKexAlgorithms=diffie-hellman-group14-sha256 lab@drvs true');
  });

  test('forwards ports with -L, and with -D by name', async () => {
    const [local, socks] = [await freePort(), await freePort()];
    const server = begin(
      `ssh -tt -L ${local}:localhost:8000 -D ${socks} lab@drvs /usr/bin/python3 -m http.server`,
    );
    await server.shows('Serving');
    await run(`curl -s http://127.0.0.1:${local}/other/big | cmp - big
      curl -s --socks5-hostname 127.0.0.1:${socks} http://$(ssh lab@drvs hostname):8000/tree/big | cmp - small`);
    expect((await attempt('ssh -W localhost:8001 lab@drvs')).stderr).toContain('open failed');
    server.kill();
  });

  labTest('frees what a client leaves behind when it is killed in the middle of a transfer', async () => {
    const clients = [
      'ssh lab@drvs yes | (head -1; sleep 99)',
      // Its input fills every buffer first.
      `yes | ssh lab@drvs 'sleep 3; echo y; exec yes >/dev/stderr' 2>/dev/null`,
      'scp -l 8000 big lab@drvs:cut & sleep 1; echo y; wait',
      'scp -l 8000 lab@drvs:other/big cut & sleep 1; echo y; wait',
    ].map((line) => begin(line));
    const bystander = begin(`ssh lab@drvs 'echo y; read; while pgrep -x yes >/dev/null; do sleep 0.1; done'`);
    await Promise.all([...clients, bystander].map(({ shows }) => shows('y')));
    for (const { kill } of clients) kill();
    bystander.close();
    expect((await bystander.ended).code).toBe(0);
  });

  test('refuses an unknown key, and says why a known one cannot use a DRVM', async () => {
    expect(
      (await attempt(`ssh-keygen -q -t ed25519 -N '' -f eva.key; ssh lab@drvs true`, 'eva')).stderr,
    ).toContain('Permission denied');
    for (const line of ['ssh lab@drvs true', 'scp lab@drvs:tree/big got'])
      expect((await attempt(line, 'beto')).stderr).toContain('there is no DRVM lab');
    await rest('PUT', 'drvms/lab/shares/beto', { access: 'view' });
    expect(await attempt('ssh lab@drvs true', 'beto')).toMatchObject({
      code: 255,
      stderr: expect.stringContaining('needs use access'),
    });
  });

  test.each([
    ['key', (name, { id }) => rest('DELETE', `ssh/keys/${id}`, undefined, name), 'session has ended'],
    ['share', (name) => rest('DELETE', `drvms/lab/shares/${name}`), 'withdrawn'],
    ['account', (name) => rest('DELETE', `users/${name}`), 'session has ended'],
  ])('ends a session when its %s is removed', async (name, remove, cause) => {
    const key = await addPerson(name, 'ecdsa');
    await rest('PUT', `drvms/lab/shares/${name}`, { access: 'use' });
    const session = begin(`ssh lab@drvs 'echo in; cat'`, name);
    await session.shows('in');
    await remove(name, key);
    expect(await session.ended).toMatchObject({ code: 255, stderr: expect.stringContaining(cause) });
    const login = async () =>
      (await stack.list('drvms/lab/processes')).find(({ command }) => command === `login (${name})`);
    // A person who only lost a key keeps the login.
    if (name === 'key')
      await rest('POST', `drvms/lab/processes/${(await login()).pid}/kill`, { signal: 'TERM' });
    await eventually('the login ends', async () => !(await login()));
  });

  labTest('refuses the 33rd connection of a person', async () => {
    await rest('PUT', 'drvms/lab/shares/beto', { access: 'use' });
    const open = Array.from({ length: 32 }, () => begin(`ssh lab@drvs 'echo in; cat'`, 'beto'));
    await Promise.all(open.map(({ shows }) => shows('in')));
    expect((await attempt('ssh lab@drvs true', 'beto')).stderr).toContain('32 SSH connections');
    for (const { close } of open) close();
    expect(new Set((await Promise.all(open.map(({ ended }) => ended))).map(({ code }) => code))).toEqual(
      new Set([0]),
    );
  });
}

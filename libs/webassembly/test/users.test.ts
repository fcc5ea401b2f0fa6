import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

/** Two people, and a group that both are in. */
const PEOPLE = 'groupadd -g 50 lab; useradd -G lab ana; useradd -G lab luis';

describe('the users of a DRVM over two nodes', () => {
  let drvm: Drvm;
  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2 });
    expect(await run(PEOPLE)).toBe('');
  }, 60_000);
  afterAll(async () => drvm?.stop());

  const run = (script: string) => drvm.runScript(script);
  const as = (user: string, script: string): Promise<string> => run(`su - ${user} -c '${script}'`);

  test('are who they are on every node, in all that they start', async () => {
    expect(await run('id; whoami')).toBe('uid=0(root) gid=0(root) groups=0(root)\nroot');
    const ana = 'uid=1000(ana) gid=1000(ana) groups=1000(ana),50(lab)';
    expect(await as('ana', 'pwd; id; on node2 id; migrate $$ node2; hostname; id')).toBe(
      ['/home/ana', ana, ana, 'node2', ana].join('\n'),
    );
    expect(await run('id luis; groups luis')).toMatch(/^uid=1001\(luis\).*\nluis lab$/);
  });

  test('have the limits of /etc/limits.conf, and their processes count together in all sessions and on all nodes', async () => {
    await run(
      `useradd -G lab eva; printf 'eva - nproc 4\\n@lab hard nofile 64\\n* - nofile 32\\n' > /etc/limits.conf`,
    );
    expect(await as('eva', 'ulimit -Sn; ulimit -Hn; ulimit -u 5')).toMatch(/^32\n64\n.*not permitted$/);
    expect(await as('root', 'ulimit -n')).toBe('unlimited');
    await as('eva', 'on node1 sleep 600 & on node2 sleep 600 &');
    const commands = async () => (await drvm.call('process.list', {})).map(({ command }) => command).join();
    await drvm.until(async () => (await commands()) === 'sleep 600,sleep 600');
    const nested = 'migrate $$ node2; (echo one; (echo two); true); true';
    expect(await as('eva', nested)).toMatch(/^one\n.*cannot fork: Resource temporarily unavailable$/);
    expect(drvm.events.findLast(({ kind }) => kind === 'process.limited')?.text).toMatch(
      /has 4 processes; the limit is 4/,
    );
    expect(await as('ana', nested)).toBe('one\ntwo');
    await run('pkill -u eva');
    await drvm.until(async () => (await drvm.call('process.list', {})).length === 0);
    expect(await as('eva', nested)).toBe('one\ntwo');
    await run('rm /etc/limits.conf; userdel -r eva');
  });

  test('have a sum of memory on each node, which neither another session nor a migration gets around', async () => {
    await drvm.upload(
      '/bin/large',
      assemble(`(module (import "dvos" "pause" (func $pause (result i32)))
        (memory (export "memory") 320) (func (export "_start") (drop (call $pause))))`),
    );
    await run(`echo 'ana - memory 32768' > /etc/limits.conf`);
    const large = async () =>
      (await drvm.call('process.list', {})).filter(({ memoryBytes }) => memoryBytes >= 320 * 65_536);
    await as('ana', 'on node1 large &');
    await drvm.until(async () => (await large()).length === 1);
    // The node that SCHED prefers refuses the second.
    await as('ana', 'large &');
    await drvm.until(async () => (await large()).length === 2);
    expect(await as('ana', 'on node2 large')).toMatch(/Resource temporarily unavailable/);
    const { pid } = (await large()).find(({ node }) => node === 'node1')!;
    await expect(drvm.call('process.migrate', { pid, to: 'node2', requestKey: 'quota' })).rejects.toThrow(
      /its user is limited to 32 MiB/,
    );
    await run('rm /etc/limits.conf; pkill -u ana');
    await drvm.until(async () => (await drvm.call('process.list', {})).length === 0);
  });

  test('are refused the files of others, and given those of their groups', async () => {
    await as('ana', 'echo secret > notes; chmod 600 notes; echo plan > plan; chgrp lab plan; chmod 660 plan');
    expect(await as('luis', 'cat /home/ana/notes; on node2 cat /home/ana/notes')).toBe(
      'cat: /home/ana/notes: Permission denied\n'.repeat(2).trim(),
    );
    expect(await as('luis', 'echo more >> /home/ana/plan; rm -f /home/ana/plan; cat /home/ana/plan')).toBe(
      "rm: cannot remove '/home/ana/plan': Permission denied\nplan\nmore",
    );
    expect(await as('luis', 'chmod 666 /home/ana/notes; chown luis /home/ana/notes')).toMatch(
      /^(chmod|chown): changing .*: Operation not permitted\n(chmod|chown): .*: Operation not permitted$/,
    );
    expect(await run('ls -l /home/ana | cut -c 1-20')).toBe(
      'total 8\n-rw------- 1 ana ana\n-rw-rw---- 1 ana lab',
    );
    expect(
      await as('luis', 'test -r /home/ana/notes; echo $?; cp /home/ana/plan .; ls -l | cut -c 1-22'),
    ).toBe('1\ntotal 4\n-rw-r----- 1 luis luis');
    await as('ana', 'chmod 700 .');
    expect(await as('luis', 'cd /home/ana; ls /home/ana/plan')).toBe(
      "sh: 1: cd: /home/ana: Permission denied\nls: cannot access '/home/ana/plan': Permission denied",
    );
    expect(await run('cat /home/ana/notes')).toBe('secret');
  });

  test('share /tmp, where each removes only what is their own', async () => {
    await as('ana', 'echo a > /tmp/a');
    expect(await as('luis', 'echo b > /tmp/b; rm -f /tmp/a /tmp/b; ls /tmp')).toBe(
      "rm: cannot remove '/tmp/a': Operation not permitted\na",
    );
  });

  test('send signals only to their own processes, on whichever node', async () => {
    const script = `su ana -c 'on node2 sleep 50' & while ! pgrep -x sleep; do sleep 0.01; done > /tmp/pid
      ps -f -p $(cat /tmp/pid) | tail -n 1 | cut -d ' ' -f 1
      su luis -c 'kill $(cat /tmp/pid)'; su luis -c 'kill -9 -1'; pgrep -x sleep | wc -l
      su ana -c 'kill $(cat /tmp/pid)'; wait; pgrep -x sleep | wc -l`;
    expect(await run(script)).toMatch(
      /^ana\nkill: \(\d+\) - Operation not permitted\nkill: \(-1\) - Operation not permitted\n1\n0$/,
    );
  });

  test('become others only by their passwords', async () => {
    expect(await as('ana', 'echo | su luis -c id')).toBe('su: Authentication failure');
    expect(await run('printf "blue\\nblue\\n" | passwd luis; ls -l /etc/shadow | cut -c 1-10')).toBe(
      '-rw-------',
    );
    expect(await as('ana', 'echo red | su luis -c whoami; echo blue | su luis -c whoami')).toBe(
      'su: Authentication failure\nluis',
    );
    expect(
      await as('luis', 'printf "blue\\ngreen\\ngreen\\n" | passwd; echo green | su luis -c whoami'),
    ).toBe('luis');
    expect(await as('luis', 'echo x | su -c whoami; cat /etc/shadow; useradd eva')).toBe(
      [
        'su: Authentication failure',
        'cat: /etc/shadow: Permission denied',
        'useradd: cannot lock /etc/passwd: Permission denied',
      ].join('\n'),
    );
    expect(await run('userdel -r luis; id luis; ls /home')).toBe("id: 'luis': no such user\nana");
  });

  test('type passwords at a terminal without showing them', async () => {
    const command = ['/bin/su', 'ana'];
    const open = { command, user: 'root', env: {}, node: null, avoid: [], rows: 24, columns: 80, echo: true };
    const { console } = await drvm.call('console.open', open);
    let shown = '';
    let at = 0;
    const onChunk = (_params: unknown, bytes: Uint8Array) => {
      shown += Buffer.from(bytes).toString();
    };
    const ended = drvm.call('console.attach', { console, offset: 0 }, { onChunk });
    const type = async (keys: string, awaited: string) => {
      await drvm.call('console.input', { console }, { body: Buffer.from(keys) });
      await drvm.until(() => shown.includes(awaited, at));
      at = shown.indexOf(awaited, at) + awaited.length;
    };
    await run('useradd eva; printf "blue\\nblue\\n" | passwd eva');
    await type('', '$ ');
    await type('su eva\r', 'Password: ');
    await type('red\r', '\r\nsu: Authentication failure\r\n');
    await type('', '$ ');
    await type('su eva\r', 'Password: ');
    // A key too many, taken back.
    await type('bluee\u007f\r', '$ ');
    await type('whoami\r', '\r\neva\r\n');
    await type('', '$ ');
    await type('exit\r', '$ ');
    await type('exit\r', 'exit');
    expect((await ended).exit).toMatchObject({ exitCode: 0 });
    expect(shown).not.toMatch(/red|blue/);
  });
});

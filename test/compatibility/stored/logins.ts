// A person's SSH key, the server's host key, and in the lab a suspended login.
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { isLab } from '../../support/lab.js';
import { words } from '../../support/stack.js';
import { signIn } from '../member.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const OPTIONS =
  '-F none -i key -o IdentitiesOnly=yes -o BatchMode=yes -o HostKeyAlias=drvs -o UserKnownHostsFile=known_hosts';
/** Holds both kinds of lock in /home and a half-written file in /tmp, until a line is typed. */
const HOLDER = `import fcntl, os
bsd, posix, draft = open('/home/flock', 'w'), open('/home/lockf', 'w'), open('/tmp/draft', 'w')
fcntl.flock(bsd, fcntl.LOCK_EX)
fcntl.lockf(posix, fcntl.LOCK_EX)
print('early', file=draft, flush=True)
os.mkdir('/tmp/ready')
print(input(), file=draft, flush=True)
bsd.close(); posix.close()
os.mkdir('/tmp/done')
`;
/** Prints the kinds of lock that another process holds. */
const PROBE = `import fcntl
for kind in 'flock', 'lockf':
    try: getattr(fcntl, kind)(open('/home/' + kind, 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError: print(kind)
`;
const DESCRIBE_FILES = "cd /tmp/kept; stat -c '%N %a %h %s' *; stat -c %Y data; sha256sum *";
const waitFor = (path: string) => `until [ -e ${path} ]; do sleep 0.1; done`;

export function loginTests(site: StoredSite) {
  const { drvs, rest } = site;
  const run = async (program: string, args: string[]) =>
    (await promisify(execFile)(program, args, { cwd: site.local(''), timeout: 180_000 })).stdout;
  async function connect(program: 'ssh' | 'scp', ...args: string[]) {
    await writeFile(site.local('key'), stored.privateKey, { mode: 0o600 });
    await writeFile(site.local('known_hosts'), `drvs ${stored.hostKey}\n`);
    return run(program, [...words(`${OPTIONS} -o Port=${(await rest('GET', 'ssh')).port}`), ...args]);
  }
  const ssh = (script: string, drvm = 'desk') =>
    connect('ssh', '-n', `${drvm}@127.0.0.1`, `set -e; ${script}`);
  const heldLocks = () => site.shell('desk', 'python3 /home/probe.py');
  let files: string;

  async function expectLogin() {
    expect(await ssh(DESCRIBE_FILES)).toBe(files);
    expect(await heldLocks()).toBe('flock\nlockf\n');
  }

  const stored = site.store('SSH keys', async () => {
    const { password } = await rest('POST', 'users', { name: 'sara', tenant: 'physics', role: 'member' });
    await run('ssh-keygen', [...words('-q -t ed25519 -C laptop -f key -N'), '']);
    const post = await signIn(site, 'sara', password);
    const { id, fingerprint } = await post('ssh/keys', {
      key: await readFile(site.local('key.pub'), 'utf8'),
    });
    await drvs(
      'drvm create desk --tenant physics --owner sara --dvos linux --cpu 2 --memory 1Gi --disk 2Gi --nodes node1,node2',
    );
    await putFile(site.stack, 'desk', '/home/note', 'kept\n');
    const privateKey = await readFile(site.local('key'), 'utf8');
    return { id, fingerprint, privateKey, hostKey: (await rest('GET', 'ssh')).hostKey };
  });

  test('its SSH key is listed', async () => {
    expect(await site.stack.list('ssh/keys?user=sara')).toMatchObject([
      { id: stored.id, name: 'laptop', fingerprint: stored.fingerprint },
    ]);
  });

  if (isLab) suspendedLoginTests();

  test('its SSH key signs in, and the host key is the same', async () => {
    expect(await ssh('cat note')).toBe('kept\n');
  });

  function suspendedLoginTests() {
    beforeAll(async () => {
      await putFile(site.stack, 'desk', '/home/holder.py', HOLDER);
      await putFile(site.stack, 'desk', '/home/probe.py', PROBE);
      files =
        await ssh(`tmux new -d -s work; tmux send -t work 'python3 /home/holder.py' Enter; ${waitFor('/tmp/ready')}
      mkdir /tmp/kept; cd /tmp/kept; head -c 300001 /dev/urandom > data; chmod 640 data; ln data hard; ln -s data soft
      ${DESCRIBE_FILES}`);
      await drvs('drvm suspend desk');

      await drvs(
        'drvm create left --tenant physics --owner sara --dvos linux --cpu 1 --memory 400Mi --disk 1Gi --nodes node2',
      );
      await ssh('echo kept > file; nohup sleep 3600 > /dev/null 2>&1 &', 'left');
      await drvs('drvm suspend left');
    });

    test('its suspended login resumes with its files in /tmp and its locks, under the same keys', async () => {
      expect(await site.show('desk')).toMatchObject({ suspended: true });
      await drvs('drvm resume desk');
      await expectLogin();
    });

    test('a login with an orphan of nohup, which the release could not resume, locks nobody out', async () => {
      await drvs('drvm resume left');
      expect(await ssh('cat file', 'left')).toBe('kept\n');
    });

    test("scp works with that login, whose init is the release's", async () => {
      await connect('scp', 'desk@127.0.0.1:holder.py', 'fetched');
      await connect('scp', 'fetched', 'desk@127.0.0.1:sent');
      expect(await ssh('cat sent')).toBe(HOLDER);
    });

    test('that login moves and is suspended again, and its program in tmux goes on', async () => {
      const { pid, node } = (await site.stack.list('drvms/desk/processes')).toSorted(
        (a, b) => a.pid - b.pid,
      )[0];
      await drvs(`migrate desk ${pid} --to ${site.nodes.find((other) => other !== node)}`);
      await drvs('drvm suspend desk');
      await drvs('drvm resume desk');
      await expectLogin();
      expect(await ssh(`tmux send -t work late Enter; ${waitFor('/tmp/done')}; cat /tmp/draft`)).toBe(
        'early\nlate\n',
      );
      expect(await heldLocks()).toBe('');
    });
  }
}

import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { freePort } from '../../../test/support/ports.js';
import { asTranscript, readTranscript } from './transcript.js';

/** What is in the directory that each script begins in. */
const FILES: Record<string, string> = {
  'fruits.txt': 'pear\napple\nfig\nApple\npear\nbanana\n',
  'numbers.txt': '10\n9\n2.5\n-3\n100\n9\n',
  'people.csv': 'Ana,Física,42\nLuis,Química,7\nMaría,Física,19\nJosé,Historia,7\n',
  'log/a.log': 'start\nerror: disk full\nstop\n',
  'log/deep/b.log': 'Error: again\nfine\n',
  'log/.hidden': 'secret\n',
};

/** Scripts over real processes, pipes and signals. What they print is what Debian's dash or `bash --posix` prints, but for words of errors. */
describe('the shell of a DRVM over two nodes', () => {
  let drvm: Drvm;
  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2 });
  }, 60_000);
  afterAll(async () => drvm?.stop());

  const run = async (script: string, directory: string) => {
    const { pid } = await drvm.call('process.start', {
      program: '/bin/sh',
      args: ['-c', script, 'sh', 'a1', 'a 2'],
      env: { PATH: '/bin', HOME: '/home/u', PWD: directory, TZ: 'UTC0' },
      directories: [{ path: '/', as: '/' }],
      node: 'node1',
    });
    const { stdout, stderr, exit } = await drvm.outputOf(pid);
    return asTranscript(stdout + stderr, exit?.exitCode ?? -1);
  };

  const cases = readTranscript(new URL('shell.transcript', import.meta.url));
  test.each(cases.map((each, index) => [each.command, each.expected, index] as const))(
    '%s',
    async (script, expected, index) => {
      for (const [name, text] of Object.entries(FILES)) {
        await drvm.upload(`/home/${index}/${name}`, Buffer.from(text));
      }
      expect(await run(script, `/home/${index}`)).toBe(expected);
    },
  );

  test('a pipeline runs on the nodes that its parts name', async () => {
    expect(await run('for node in node2 node1 2; do on $node hostname; done', '/home')).toBe(
      'node2\nnode1\nnode2',
    );
    expect(await run('seq 1000 | on node2 sort -n | on node1 tail -n 1', '/home')).toBe('1000');
    expect(await run('on node9 true', '/home')).toBe(
      'sh: 1: on: the DRVM has no node node9; nodes lists them\n[2]',
    );
  });

  test('snapshots keep files as they were, and locks count on all nodes', async () => {
    const script = [
      'echo old > file; rdisk snapshot create one; echo new > file; cat /.snapshots/one/home/file file',
      '{ echo x > /.snapshots/one/home/file; } 2> /dev/null || echo refused',
      'rdisk snapshot; rdisk snapshot delete one; rdisk snapshot',
      'flock lock on node2 flock -n lock echo twice; echo $?',
      'fsck | cut -d, -f2; mount | head -n 1; df -i | head -n 1 | wc -w; rdisk | cut -d. -f1',
    ].join('\n');
    expect(await run(script, '/home')).toBe(
      'old\nnew\nrefused\none\n1\n 0 damaged\ndrvs on / type drvs (rw)\n7\nThe files are on one node',
    );
  });

  test('who connects to a published port of one node speaks with a program on another one', async () => {
    const port = await freePort();
    await drvm.grant(1, { outbound: [], publish: [{ port, to: 7010 }] });
    const listening = run('echo welcome | nc -l 7010', '/home');
    const heard = await new Promise<string>((resolve) => {
      const call = (): void => {
        let text = '';
        const socket = connect(port, '127.0.0.1', () => socket.end('from outside\n'));
        socket.on('data', (data) => {
          text += data;
        });
        socket.on('error', () => {});
        // (Until the program listens, it is reset.)
        socket.on('close', () => (text === '' ? setTimeout(call, 20) : resolve(text)));
      };
      call();
    });
    expect(heard).toBe('welcome\n');
    expect(await listening).toBe('from outside');
  });

  test('at a terminal, jobs are stopped, go on and are ended by keys, and lines are edited', async () => {
    const open = {
      command: [],
      user: 'ana',
      env: {},
      node: null,
      avoid: [],
      rows: 24,
      columns: 80,
      echo: true,
    };
    const { console } = await drvm.call('console.open', open);
    let shown = '';
    const ended = drvm.call(
      'console.attach',
      { console, offset: 0 },
      {
        onChunk: (_params, bytes) => {
          shown += Buffer.from(bytes).toString();
        },
      },
    );
    /** Types, and waits until that is shown behind what was shown before. */
    const type = async (keys: string, ...awaited: string[]) => {
      await drvm.call('console.input', { console }, { body: Buffer.from(keys) });
      for (const text of awaited) {
        await drvm.until(() => shown.includes(text));
        shown = shown.slice(shown.indexOf(text) + text.length);
      }
    };
    const prompt = '$ ';
    await type('', prompt);
    // A key that is pressed before the job has the terminal does not reach it.
    const jobRuns = () =>
      drvm.until(async () =>
        (await drvm.call('process.list', {})).some(
          ({ command, state }) => command === 'sleep 100' && state !== 'stopped',
        ),
      );
    await type('sleep 100\r', '\r\n');
    await jobRuns();
    await type('\u001a', 'Stopped', prompt);
    await type('fg\r', 'sleep 100\r\n');
    await jobRuns();
    await type('\u0003', prompt);
    // Until the loop runs, the line editor would take ^C for an ordinary key.
    await type('i=; while :; do [ "$i" ] || echo loops >&2; i=1; done\r', '\r\nloops\r\n');
    await type('\u0003', prompt);
    await type('for i in 1 2; do sh -c "echo round$i; exec sleep 100"; done\r', 'round1');
    await type('\u0003', prompt);
    await type('cho edited\u0001e\r', '\r\nedited\r\n', prompt);
    await type('\u001b[A\u007f\u007f\r', '\r\nedit\r\n', prompt);
    await type('ech\t completed\r', '\r\ncompleted\r\n', prompt);
    await type('vi note\r', '[new file]');
    await type('ihello\rworld\u001b', 'world');
    await type('yyp:wq\r', prompt);
    await type('cat note\r', 'hello\r\nworld\r\nworld\r\n', prompt);
    await type('chmod 750 note; ln -s note link; vi link; stat -c %a:%s note\r', 'world');
    await type('dd:wq\r', '750:12', prompt);
    await type('ln -sf /dev/full .sh_history; { echo; } > /dev/full\r', 'No space', prompt);
    await type('history 2\r', '  ln -sf', prompt);
    await type('seq 100 | less\r', 'K23\r\n', 'K:');
    await type(' ', 'K24\r\n', 'K46\r\n', 'K:');
    await type('/70\r', 'K70\r\n', 'K92\r\n', 'K:');
    await type('G', 'K78\r\n', 'K100\r\n', '(END)');
    await type('q', prompt);
    await type('exit 3\r');
    expect((await ended).exit).toMatchObject({ exitCode: 3 });
  });
});

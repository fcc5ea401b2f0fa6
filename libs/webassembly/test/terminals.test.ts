import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble, RELAY } from './programs.js';

describe('a console of a DRVM over two nodes', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2 });
    await drvm.upload('/bin/relay', assemble(RELAY));
  }, 60_000);

  afterAll(async () => drvm?.stop());

  test('stays the same while the ends of a pipe in it part, and home moves', async () => {
    const { console, pid } = await drvm.call('console.open', {
      command: ['/bin/relay'],
      user: 'ana',
      node: 'node2',
    });
    let shown = '';
    const attached = drvm.call(
      'console.attach',
      { console },
      { at: 1, onChunk: (_params, bytes) => (shown += Buffer.from(bytes).toString()) },
    );
    const type = (text: string, at = 0) =>
      drvm.call('console.input', { console }, { at, body: Buffer.from(text) });
    const isShown = (text: string) => drvm.until(() => shown.endsWith(text));

    await type('one\r');
    await isShown('one\r\none\r\n');
    const child = (await drvm.call('process.list', {})).find(({ ppid }) => ppid === pid)!;
    await drvm.call('process.migrate', { pid: child.pid, to: 'node1', requestKey: 'apart' });
    await type('two\r');
    await isShown('two\r\ntwo\r\n');
    await drvm.call('home.move', { to: 1, requestKey: 'home' });
    await type('thr');
    await type('ee\r', 1);
    await isShown('three\r\nthree\r\n');
    expect(await drvm.call('console.list', {})).toMatchObject([
      { console, pid, command: '/bin/relay', viewers: 1 },
    ]);

    await type('\x04');
    expect((await attached).exit).toMatchObject({ exitCode: 0 });
    expect(shown).toBe(['one', 'two', 'three'].map((line) => `${line}\r\n`.repeat(2)).join(''));
    expect(await drvm.call('console.list', {})).toEqual([]);
  }, 60_000);

  test('keeps the output and exit code of a command that is over before anybody attaches, also through a switchover', async () => {
    for (const code of [1, 2]) {
      const command = ['/bin/sh', '-c', `echo ${code}; exit ${code}`];
      const { pid } = await drvm.call('console.open', { command, user: 'ana' });
      await drvm.call('process.wait', { pid });
    }
    await drvm.call('home.move', { to: 0, requestKey: 'back' });
    let shown = '';
    const onChunk = (_params: unknown, bytes: Uint8Array) => (shown += Buffer.from(bytes));
    for (const { console } of await drvm.call('console.list', {})) {
      const { exit } = await drvm.call('console.attach', { console, offset: 0 }, { onChunk });
      shown += `[${exit?.exitCode}]`;
    }
    expect(shown).toBe('1\r\n[1]2\r\n[2]');
    expect(await drvm.call('console.list', {})).toEqual([]);
  });

  test('ends what runs in it with ^C, and with it when it is hung up', async () => {
    const open = () => drvm.call('console.open', { command: ['/bin/relay'], user: 'ana' });
    const [interrupted, closed] = [await open(), await open()];
    await drvm.call('console.input', { console: interrupted.console }, { body: Buffer.from('\x03') });
    expect(await drvm.call('process.wait', { pid: interrupted.pid })).toMatchObject({ signal: 'SIGINT' });
    await drvm.call('console.close', { console: closed.console });
    expect(await drvm.call('process.wait', { pid: closed.pid })).toMatchObject({ signal: 'SIGHUP' });
    await drvm.until(async () => (await drvm.call('process.list', {})).length === 0);
  }, 60_000);
});

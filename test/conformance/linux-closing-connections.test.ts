import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

/** Responds to a number with that many bytes, 5 ms later, and closes the connection. */
const SERVER = `import socket, time
server = socket.create_server(('', 7000))
server.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 200000)
open('listens', 'w').close()
while True:
    with server.accept()[0] as peer:
        count = int(peer.recv(16))
        time.sleep(0.005)
        peer.sendall(b'x' * count)
    open(f'sent-{count}', 'w').close()`;
const ASK = `import os, socket, sys, time
socket.setdefaulttimeout(40)
def until(name):
    while not os.path.exists(name): time.sleep(0.05)
def ask(count, before_reading=lambda: None):
    with socket.socket() as peer:
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        peer.connect((sys.argv[1], 7000))
        peer.sendall(str(count).encode())
        before_reading()
        return len(peer.makefile('rb').read())
until('listens')
`;

describeAsRoot('a server that closes its connections', () => {
  let drvm: AgentDrvm;
  let server: number;
  const start = async (program, ...args) => (await drvm.call('process.start', { program, args })).pid;
  const client = (script) => start('/usr/bin/python3', '-c', ASK + script, `task-${server}`);
  const sh = async (script) => drvm.outputOf(await start('sh', '-c', script));

  async function moveServer() {
    const { node } = (await drvm.call('process.list', {})).find(({ pid }) => pid === server);
    const to = node === 'node1' ? 'node2' : 'node1';
    await drvm.call('process.migrate', { pid: server, to, requestKey: randomUUID() });
  }

  beforeAll(async () => {
    drvm = await AgentDrvm.linux(2);
    server = await start('/usr/bin/python3', '-c', SERVER);
    await sh(`until [ -e listens ] && getent hosts task-${server}; do sleep 0.1; done`);
  });
  afterAll(() => drvm?.stop());

  test('loses no response while it moves under requests without a break', async () => {
    const asking = await client(
      "sizes = set()\nwhile not os.path.exists('over'): sizes.add(ask(100))\nprint(sizes)",
    );
    await sh('until [ -e sent-100 ]; do sleep 0.1; done');
    for (let round = 0; round < 3; round++) await moveServer();
    await sh('touch over');
    expect(await drvm.outputOf(asking)).toMatchObject({ stdout: '{100}\n', stderr: '' });
  });

  test('stays until a slow client has read what was sent before the close', async () => {
    const slow = await client("print(ask(100000, lambda: until('read')))");
    await sh('until [ -e sent-100000 ]; do sleep 0.1; done');
    const refusal = await moveServer().catch(({ message }) => message);
    await sh('touch read');
    expect(await drvm.outputOf(slow)).toMatchObject({ stdout: '100000\n', stderr: '' });
    expect(refusal).toContain('has not yet received');
    await moveServer();
  });
});

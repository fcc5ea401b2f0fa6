import { afterAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

const PROGRAM = `$server = IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1:7000");
@ends = (IO::Socket::INET->new("127.0.0.1:7000"), scalar $server->accept);
for (@ends) { $_->blocking(0); $unread += $n while $n = syswrite $_, "x" x 65536; $_->blocking(1) }
mkdir "full"; select undef, undef, undef, 0.05 until -e "moved";
shutdown $_, 1 for @ends;
for (@ends) { $unread -= $n while $n = sysread $_, $bytes, 65536 }
print $unread`;

describeAsRoot('A connection within a task', () => {
  let drvm: AgentDrvm;
  afterAll(() => drvm?.stop());

  test('moves with unsent data at both ends', async () => {
    drvm = await AgentDrvm.linux(2);
    const { pid } = await drvm.call('process.start', {
      program: 'perl',
      args: ['-MIO::Socket::INET', '-e', PROGRAM],
      node: 'node1',
    });
    await drvm.until(
      async () => (await drvm.call('file.list', { path: '/home' })).some(({ path }) => path === '/home/full'),
      SLOW_MS,
    );
    for (const to of ['node2', 'node1']) await drvm.call('process.migrate', { pid, to, requestKey: to });
    await drvm.upload('/home/moved', Buffer.from('yes'));
    expect(await drvm.outputOf(pid)).toMatchObject({ stdout: '0', exit: { exitCode: 0 } });
  });
});

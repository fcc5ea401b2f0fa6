import { createHash, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';

const MIB = 1_048_576;
const DATA = randomBytes(2 * MIB);

describe('a busy pipe between two nodes', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 3, lostAfterMs: 30_000 });
    await drvm.upload('/data', DATA);
  }, 60_000);

  afterAll(async () => drvm?.stop());

  const pidOf = async (command: RegExp) =>
    (await drvm.call('process.list', {})).find((row) => command.test(row.command))!.pid;
  const untilThereIs = (path: string, bytes: number) =>
    drvm.until(() =>
      drvm.call('file.stat', { path }).then(
        ({ size }) => size >= bytes,
        () => false,
      ),
    );
  /** Writes the data, waits for the file `go`, and writes it again; all through one process on node2. */
  const twice = (go: string) =>
    `(cat /data; until [ -e ${go} ]; do sleep 0.05; done; cat /data) | on node2 cat -`;

  test('goes past home, and ends its writer when the reader has had enough', async () => {
    const received = () => drvm.containers[0]!.status().network!.receivedBytes;
    const before = received();
    const script = `on node2 cat /data /data /data /data /dev/zero | on node3 head -c ${7 * MIB} > /dev/null; echo $?`;
    expect(await drvm.runScript('on node2 cat /data /data /data /data | on node3 wc -c')).toBe(
      String(8 * MIB),
    );
    expect(received() - before).toBeLessThan(4 * MIB);
    expect(await drvm.runScript(script)).toBe('0');
  }, 90_000);

  test('loses no byte while its writer, its reader and home move', async () => {
    const pid = await drvm.startScript(`${twice('/go')} | on node3 tee /copy | sha256sum`);
    await untilThereIs('/copy', 1.5 * MIB);
    await drvm.call('process.migrate', { pid: await pidOf(/^cat -$/), to: 'node1', requestKey: 'writer' });
    await drvm.call('home.move', { to: 2, requestKey: 'home' });
    await drvm.call('process.migrate', { pid: await pidOf(/^tee /), to: 'node2', requestKey: 'reader' });
    await drvm.call('file.write', { path: '/go' });
    const digest = createHash('sha256').update(DATA).update(DATA).digest('hex');
    expect((await drvm.outputOf(pid)).stdout).toBe(`${digest}  -\n`);
  }, 90_000);
});

// native/router in a network namespace of its own. Its loopback device stands in for the tap of guest 1.
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { eventually } from '../../../../../test/support/stack.js';
import { listeningPaths } from '../../host/network/unix-sockets.js';
import { program } from '../../host/programs.js';
import { routerProgram } from '../../supervisor/host/init-program.js';
import { connectThrough } from '../primary/connections.js';

jest.setTimeout(120_000);

const START = `"$0" link set lo name task1 up; for host in 0.1 1.1 128.0; do "$0" address add 198.18.$host dev task1; done
exec "$1" "$2" 65534 198.18.0.1 198.19.0.3 198.18.1.0 198.18.128.0 1210`;
const SERVERS = `net.createServer({ allowHalfOpen: true }, (client) => client.pipe(client)).listen(7);
net.createServer((client) => client.once('data', () => client.resetAndDestroy())).listen(8, () => console.log())`;
/** Sends each datagram, and prints the response to the last. A request for the time after each keeps the router's queue short. */
const CLIENT = `const datagrams = JSON.parse(fs.readFileSync(0)), [dhcp, time] = [68, 0].map((port) => dgram.createSocket('udp4').bind(port));
const next = () => datagrams.length && dhcp.send(Buffer.from(datagrams.shift()), 67, '198.18.0.1', () => time.send(Buffer.alloc(48, 0x23), 123, '198.18.0.1'));
dhcp.on('message', (bytes) => bytes[4] === 1 && process.stdout.write(bytes, () => process.exit())); time.on('message', next); next()`;

function request(options, id = 1) {
  const header = Buffer.alloc(240);
  header.set([1, 1, 6, 0, id]);
  header.write('63825363', 236, 'hex');
  return Buffer.concat([header, Buffer.from(options)]);
}

describeAsRoot("A slice's router", () => {
  const resources = new DisposableStack();
  let [folder, inside] = ['', []];
  const open = (port) =>
    connectThrough(
      connect(`${folder}/router`).on('error', () => {}),
      1,
      port,
    );
  const ask = (...datagrams) =>
    execFileSync('nsenter', [...inside, CLIENT], { input: JSON.stringify(datagrams), timeout: 60_000 });

  beforeAll(async () => {
    folder = resources.adopt(mkdtempSync(`${tmpdir()}/drvs-router-`), (path) =>
      rmSync(path, { recursive: true }),
    );
    chmodSync(folder, 0o777);
    const { pid } = resources.use(
      spawn('unshare', ['--net', 'sh', '-ec', START, await program('ip'), await routerProgram(), folder]),
    );
    await eventually('it listens', async () => listeningPaths(pid).includes('/router'));
    inside = [`--net=/proc/${pid}/ns/net`, process.execPath, '-e'];
    await once(resources.use(spawn('nsenter', [...inside, SERVERS])).stdout, 'data');
  });
  afterAll(() => resources.dispose());

  test.each([
    ['offers', [0, 53, 1, 1], 2, '198.18.1.1'],
    ['confirms', [53, 1, 3, 50, 4, 198, 18, 1, 1], 5, '198.18.1.1'],
    ['refuses any but', [53, 1, 3, 50, 4, 10, 0, 0, 9], 6, '0.0.0.0'],
  ])("%s the guest's address, also after malformed requests", async (_, options, type, address) => {
    const noise = await fc.sample(fc.tuple(fc.uint8Array({ maxLength: 1_400, size: 'max' }), fc.nat(2_000)), {
      seed: type,
      numRuns: 100,
    });
    const response = ask(
      ...noise.map(([bytes, length]) => request(bytes, 0).subarray(0, length)),
      request(options),
    );
    expect([response[242], response.subarray(16, 20).join('.')]).toEqual([type, address]);
  });

  test('relays both directions to their ends, and tells a refusal and a reset from an end', async () => {
    const sent = randomBytes(3_000_000);
    expect((await buffer((await open(7)).end(sent))).equals(sent)).toBe(true);
    expect(await open(9)).toBeNull();
    const doomed = await open(8);
    doomed.write('x');
    await expect(buffer(doomed)).rejects.toThrow('reset');
  });
});

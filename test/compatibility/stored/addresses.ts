// A DRVM's address and open port. An address needs an Ethernet segment, so this group has a stack of its own, in a
// network namespace that is linked only to that of its clients.
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { fetchCriu } from '../../../libs/dvos/src/linux/host/checkpoint/criu-programs.js';
import { Host } from '../../support/network-namespaces.js';
import { eventually, ROOT, words } from '../../support/stack.js';
import { RELEASE_BUILD_TIMEOUT_MS, releaseCheckout } from '../release.js';
import { SERVER } from './published-ports.js';

jest.setTimeout(240_000);

const [ALLOWED, OTHER] = ['10.0.0.2', '10.0.0.3'];
const RANGE = { first: '10.0.0.200', last: '10.0.0.201', prefixLength: 24, router: ALLOWED };
const UP = 'up --detach --no-demo --no-portal --nodes 1 --data data';
const SMALL = '--tenant physics --dvos linux --cpu 1 --memory 400Mi --disk 1Gi';

/** Runs in the clients' namespace. @returns what port 80 sends within two seconds */
const read = ({ net }, host: string, localAddress: string) =>
  new Promise((resolve) => {
    const socket = net.connect({ host, port: 80, localAddress, signal: AbortSignal.timeout(2_000) });
    socket
      .on('data', (data) => resolve(String(data)))
      .on('error', () => resolve(''))
      .on('close', () => resolve(''));
  });

export function addressTests(version: string) {
  let node: Host;
  let clients: Host;
  let folder: string;
  let checkout: string;
  let stored: object;

  async function drvs(line: string, ...more: string[]) {
    const { stdout } = await promisify(execFile)(
      'nsenter',
      [`--target=${node.pid}`, '--net', join(checkout, 'drvs'), '--json', ...words(line), ...more],
      { cwd: folder, env: { PATH: process.env.PATH, TZ: process.env.TZ, HOME: folder } },
    );
    return JSON.parse(stdout);
  }
  const untilServed = () => eventually('the server responds', () => clients.run(read, RANGE.first, ALLOWED));

  beforeAll(async () => {
    checkout = await releaseCheckout(version);
    // The node cannot download anything.
    for (const name of ['runc', 'cc', 'nft', 'slirp4netns', 'arping', 'conntrack'] as const)
      await program(name);
    await fetchCriu();
    [node, clients] = await Promise.all([Host.start(), Host.start()]);
    await node.ip(
      'link set lo up',
      `link add eth0 type veth peer name eth0 netns ${clients.pid}`,
      'address add 10.0.0.1/24 dev eth0',
      'link set eth0 up',
    );
    await clients.ip(
      ...[ALLOWED, OTHER].map((address) => `address add ${address}/24 dev eth0`),
      'link set eth0 up',
    );
    folder = await mkdtemp(join(tmpdir(), 'drvs-stack-'));

    await drvs(UP);
    await drvs('tenant create physics');
    await drvs(`setting set network.addresses ${JSON.stringify(RANGE)}`);
    await drvs(`drvm create web ${SMALL}`);
    stored = await drvs(`drvm network web --address auto --open 80@${ALLOWED}/32`);
    await drvs('run --detach web /bin/sh -c', SERVER);
    await untilServed();
    await drvs('down --data data');
    checkout = ROOT;
    await drvs(UP);
  }, RELEASE_BUILD_TIMEOUT_MS);

  afterAll(async () => {
    try {
      if (folder === undefined) return;
      await drvs('down --data data --purge --yes');
      await rm(folder, { recursive: true });
    } finally {
      await Promise.all([node?.kill(), clients?.kill()]);
    }
  });

  test('its DRVM takes its address again, where only the allowed client reaches the resumed server', async () => {
    expect(await untilServed()).toBe('served');
    expect(await clients.run(read, RANGE.first, OTHER)).toBe('');
    expect(await drvs('drvm network web')).toMatchObject(stored);
  });

  test('a new DRVM gets the next address of its range', async () => {
    await drvs(`drvm create next ${SMALL} --on-demand`);
    expect(await drvs('drvm network next --address auto')).toMatchObject({ address: RANGE.last });
  });
}

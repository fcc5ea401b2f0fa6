import { linkSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { diskBytes } from '../supervisor/drvm-store.js';
import { discoverDevices } from './devices.js';
import { discoverHost, offeredShare } from './discover.js';
import { networkBytes } from './interfaces.js';
import { networkCapacity, physicalInterfaces } from './network-capacity.js';

const scratch = mkdtempSync(join(tmpdir(), 'drvs-sys-'));
afterAll(() => rmSync(scratch, { recursive: true }));

function tree(folders: Record<string, Record<string, string>>) {
  const root = mkdtempSync(join(scratch, 'tree'));
  for (const [folder, files] of Object.entries(folders)) {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, folder, name)), { recursive: true });
      writeFileSync(join(root, folder, name), `${text}\n`);
    }
  }
  return root;
}

const virtual = { operstate: 'up', speed: '10000' };
const port = { ...virtual, 'device/uevent': 'DRIVER=ixgbe' };
const bonded = (mode: string, state = 'active') => ({
  ...port,
  'master/ifindex': '9',
  'master/bonding/mode': mode,
  'bonding_slave/state': state,
});

test.each([
  [
    'an LACP bond with a VLAN',
    20_000,
    { a: bonded('802.3ad 4'), b: bonded('802.3ad 4'), bond0: virtual, 'bond0.7': virtual },
  ],
  [
    'a failover bond',
    1_000,
    { a: { ...bonded('active-backup 1'), speed: '1000' }, b: bonded('active-backup 1', 'backup') },
  ],
  ['a broadcast bond', 10_000, { a: bonded('broadcast 3'), b: bonded('broadcast 3') }],
  ['a host of containers', 10_000, { a: port, docker0: virtual, veth1: virtual, veth2: virtual }],
  [
    'virtual functions and partitions',
    10_000,
    { a: port, av0: { ...port, 'device/physfn': '' }, 'a.8001': { ...port, parent: 'a' } },
  ],
  [
    'a dead port and the link to the BMC',
    10_000,
    { a: port, b: { ...port, operstate: 'down' }, idrac: { ...port, 'device/uevent': 'DRIVER=cdc_ether' } },
  ],
  ['a virtual machine with veths', 0, { a: { ...port, speed: '-1' }, veth1: virtual }],
  ['a container', 10_000, { eth0: virtual, eth1: virtual }],
])('the network capacity of %s is %d Mbit/s', (_, mbps, interfaces) => {
  expect(networkCapacity(tree(interfaces))).toBe(mbps);
});

test('traffic through a bond counts once', () => {
  const counters = 'a: 10 0 0 0 0 0 0 0 5\nbond0: 10 0 0 0 0 0 0 0 5';
  expect(networkBytes(counters, physicalInterfaces(tree({ a: port, bond0: virtual })))).toBe(15);
});

test.each([
  ['1a03:2000', 'pci'],
  ['102b:0536', 'pci'],
  ['1002:515e', 'pci'],
  ['1234:1111', 'pci'],
  ['1002:73bf', 'gpu'],
  ['10de:2204', 'gpu'],
])('the display controller %s is of the kind %s', (id, kind) => {
  const [vendor, device] = id.split(':');
  const sys = tree({
    'bus/pci/devices/0000:03:00.0': { class: '0x030000', vendor: `0x${vendor}`, device: `0x${device}` },
  });
  expect(discoverDevices([], sys, sys)).toMatchObject([{ kind }]);
});

test('the disk offered stays the same as DRVMs fill it', () => {
  const facts = discoverHost(scratch);
  const offered = (heldGiB: number) =>
    offeredShare(
      { ...facts, host: { ...facts.host, diskGiB: 100 }, diskFreeGiB: 90 - heldGiB },
      {},
      heldGiB * 2 ** 30,
    ).diskGiB;
  expect([0, 0.5, 88.25].map(offered)).toEqual([85, 85, 85]);
});

test('a file with two links is held once', async () => {
  const root = tree({ data: { file: 'x'.repeat(100_000) } });
  const before = await diskBytes(root);
  linkSync(join(root, 'data/file'), join(root, 'data/snapshot'));
  expect(await diskBytes(root)).toBe(before);
});

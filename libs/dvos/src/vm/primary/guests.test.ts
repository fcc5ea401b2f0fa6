import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { type Duplex, duplexPair } from 'node:stream';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { readGuestRecords } from '../record.js';
import type { Guest } from './guest.js';
import { guestPlaces } from './guest-places.js';
import { VmPrimary } from './primary.js';
import { controlGuest } from './shutdown.js';

const REPORT = { cpuMilli: 2_000, memoryLimitBytes: 1_024 * 2 ** 20, isStopping: false, tasks: null };
const { signal } = new AbortController();

let path: string;
let primary: VmPrimary;
let guest: Guest;
/** By name, the run state of each QEMU on the only node. No guest has an agent. */
let qemus: Map<string, string>;
let events: string[];
let canStart: boolean;
let addedCpu: string | undefined;

function serve(method: string, { name }: { name: string }): unknown {
  switch (method) {
    case 'slice.join':
      return { pids: [], proof: null, report: REPORT };
    case 'vm.describe':
      return { accelerator: 'tcg', cpu: 'max', machines: ['pc-i440fx-7.2'] };
    case 'vm.run':
      return { output: '1073741824' };
    case 'vm.start':
      if (!canStart) throw new Error('no such machine type');
      qemus.set(name, 'prelaunch');
      return {};
    case 'vm.kill':
      qemus.delete(name);
      return { message: '' };
    case 'vm.list':
      return [...qemus].map(([name, state]) => ({ name, isRunning: state !== 'crashed', cpuMs: 0 }));
    default:
      return {};
  }
}

function openSocket(_index: number, socket: string): Duplex {
  const [name, kind] = socket.split('.') as [string, string];
  const [near, far] = duplexPair();
  if (kind !== 'main') return near;
  createInterface(far).on('line', (line) => {
    const { execute, id } = JSON.parse(line);
    if (execute === 'cont') qemus.set(name, 'running');
    if (execute === 'device_add') addedCpu = '/machine/peripheral/cpu';
    const responses = {
      'query-hotpluggable-cpus': [{ type: 'cpu', props: { 'core-id': 2 }, 'qom-path': addedCpu }],
      'query-memory-devices': [],
      'x-query-jit': { 'human-readable-text': 'gen code size 0/64' },
      'query-status': { status: qemus.get(name) },
      'query-migrate': { status: 'completed' },
      'query-blockstats': [],
    };
    far.write(`${JSON.stringify({ id, return: responses[execute] ?? {} })}\n`);
  });
  return near;
}

/** Nothing is reconciled until a test asks for it. */
async function openPrimary(isStorageOnly = false): Promise<void> {
  const stateFolder = { path, guard: (work) => work() };
  const peers = {
    self: 0,
    all: () => [{ index: 0, nodeName: 'n1' }],
    has: () => true,
    isUp: () => true,
    nameOf: () => 'n1',
    call: async (_index, method, params) => ({ result: serve(method, params) }),
  };
  const options = {
    claim: { index: 0, epoch: 0, term: 1 },
    peers,
    stateFolder,
    isStorageOnly,
    files: { usage: { attach() {} } },
    spec: () => ({ drvmName: 'lab', vm: { guests: 1, memoryReplicas: 1 }, linux: { homeGiB: 1 } }),
    emit: ({ kind }) => events.push(kind),
  };
  const records = await readGuestRecords(stateFolder);
  primary = new VmPrimary(options as never, { lastPid: 0, tasks: [] }, records, {
    open: openSocket,
  } as never);
  guest = primary.guests.all[0]!;
  await primary.system.open();
}
const reconcile = (): Promise<void> => primary.guests.change(async () => {});

beforeEach(async () => {
  path = mkdtempSync(`${tmpdir()}/drvs-guests-`);
  qemus = new Map();
  events = [];
  canStart = true;
  addedCpu = undefined;
  await openPrimary();
});
afterEach(() => {
  primary.system.close();
  rmSync(path, { recursive: true });
});

test('a reconciliation boots the guest, and kills a process that no record names', async () => {
  qemus.set('j0000000000', 'running');
  await reconcile();
  expect([...qemus]).toEqual([[guest.instance.qemu.name, 'running']]);
  expect(guest.state).toBe('booting');
});

test('a guest whose QEMU has ended boots again', async () => {
  await reconcile();
  const { name } = guest.instance.qemu;
  qemus.set(name, 'crashed');
  await reconcile();
  expect([...qemus.values()]).toEqual(['running']);
  expect(guest.instance.qemu.name).not.toBe(name);
  expect(events).toEqual(['system.restarted']);
});

test('a guest that has powered itself off stays off until it is restarted', async () => {
  await reconcile();
  qemus.set(guest.instance.qemu.name, 'shutdown');
  await reconcile();
  await reconcile();
  expect([guest.state, qemus.size]).toEqual(['off', 0]);
  expect(events).toEqual(['guest.powered-off']);
  await controlGuest(primary.guests, guest, 'restart');
  expect([...qemus.values()]).toEqual(['running']);
});

test('a forced restart reports a power cut', async () => {
  await reconcile();
  await controlGuest(primary.guests, guest, 'restart', true);
  expect([...qemus.values()]).toEqual(['running']);
  expect(events).toEqual(['guest.power-cut']);
});

test('a boot that has failed is reported, and is not tried again at once', async () => {
  canStart = false;
  await reconcile();
  expect(primary.guests.refusal?.message).toContain('no such machine type');
  canStart = true;
  await reconcile();
  expect(guest.state).toBe('off');
  primary.guests.wake();
  await reconcile();
  expect([guest.state, primary.guests.refusal]).toEqual(['booting', undefined]);
});

test('a task that starts right after a guest has grown is given the new size', async () => {
  await reconcile();
  const { nodes } = primary.system.parts;
  guest.agent.isUp = true;
  jest.spyOn(guest.agent, 'ask').mockResolvedValue(Buffer.alloc(0));
  await nodes.join(guest.index);
  expect(nodes.reportOf(guest.index).cpuMilli).toBe(2_000);
  const slices = [{ node: 'n1', cpuMilli: 3_000 }];
  expect(await primary.methods['guest.grow']({ slices })).toEqual({ warnings: [] });
  expect(nodes.reportOf(guest.index).cpuMilli).toBe(3_000);
});

test('the next primary adopts a running guest', async () => {
  await reconcile();
  const before = [...qemus];
  await primary.handOver(5_000);
  await openPrimary();
  await reconcile();
  expect([...qemus]).toEqual(before);
});

test('a DRVM that is started for its storage boots its guest only for a file request', async () => {
  primary.system.close();
  await openPrimary(true);
  await reconcile();
  expect(primary.admit('guest.snapshot', {}, signal)).toBeUndefined();
  for (const method of ['process.start', 'console.open'] as const)
    expect(() => primary.admit(method, {}, signal)).toThrow('lab is not running');
  expect(qemus.size).toBe(0);
  const caller = new AbortController();
  const admission = primary.admit('file.write', {}, caller.signal);
  await reconcile();
  expect(qemus.size).toBe(1);
  caller.abort();
  await expect(admission).rejects.toThrow();
});

test('a task that placement gives to a slice, for want of a usable guest, fails with the cause', async () => {
  await reconcile();
  const places = guestPlaces({} as never, () => primary.guests);
  await expect(places.startTask(0, { pid: 2 })).rejects.toThrow('the agent in guest1 does not respond');
});

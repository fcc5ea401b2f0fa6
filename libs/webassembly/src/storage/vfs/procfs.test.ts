import type { Endpoint } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { ROOT } from '../../abi/credentials.js';
import { ENOENT, ENOTCAPABLE, EROFS } from '../../abi/statuses.js';
import {
  FD,
  LOOKUP,
  OPEN_CREATE,
  OPEN_FLAGS,
  RIGHT,
  RIGHTS,
  RIGHTS_FILE,
  VFS_MKDIR,
  VFS_OPEN,
  VFS_RMDIR,
  VFS_UNLINK,
} from '../../abi/vfs-calls.js';
import { VfsHandover } from './handover.js';
import type { ProcView } from './procfs.js';
import { VfsHarness } from './testing/vfs-harness.js';

const ONE = 100 as Endpoint;
const TWO = 101 as Endpoint;
const PROCESS = {
  pid: 12,
  ppid: 0,
  pgid: 12,
  sid: 12,
  node: 'node2',
  state: 'running',
  cpuMs: 1500.4,
  memoryBytes: 65_536,
  nice: 0,
  isPlaced: false,
  credentials: { ...ROOT, euid: 1000 },
  command: '/bin/primes 1000 5',
};

let system: VfsHarness;
let view: ProcView;
let refreshes: number;
let nowMs: number;

beforeEach(() => {
  system = new VfsHarness();
  nowMs = 1_000_000;
  system.port.now = () => nowMs;
  refreshes = 0;
  view = {
    processes: [PROCESS],
    nodes: [
      { index: 0, name: 'node1', cpuMilli: 500, memoryBytes: 1 << 20, usedBytes: 1 << 18, runnable: 2 },
    ],
    services: [{ name: 'VFS', endpoint: 1, restarts: 2, lastFailure: 'it\ncrashed', asked: 7 }],
    sched: 'balancing off\n',
    fleets: [{ server: 'VFS', node: 'node3', role: 'reader', lag: 0, answered: 5 }],
    uptimeMs: 12_340,
    replicas: { wanted: 2, names: ['node3'], copied: { sentBytes: 396, usedBytes: 4096 } },
  };
  show();
  system.vfs.control.attach(ONE, { stdinPath: null, directories: [{ path: '/', as: '/' }], ttyId: 8 });
});

function show(): void {
  const { control } = system.vfs;
  control.whenAsked(() => {
    refreshes++;
    setImmediate(() => control.showProc(view));
  });
}

/** The reply to a call with a path, which may have to wait for a view of the DRVM. */
async function ask(
  type: number,
  path: string,
  words: Record<number, number> = {},
  caller = ONE,
): Promise<number> {
  const reply = system.ask(caller, type, { [FD]: 3, [LOOKUP]: 1, ...words }, path);
  if (reply !== undefined) return reply.type;
  await new Promise((resolve) => setImmediate(resolve));
  return system.replies.get(caller)!.type;
}

const open = (path: string, rights: number = RIGHT.FD_READ) => ask(VFS_OPEN, path, { [RIGHTS]: rights });

async function read(path: string): Promise<string> {
  return system.read(ONE, await open(path))!.text;
}

describe('/proc', () => {
  it('describes each process, wherever it is, and the nodes', async () => {
    expect(await read('proc/12/status')).toBe(
      'Name:\tprimes\nState:\trunning\nPid:\t12\nPPid:\t0\nPgid:\t12\nSid:\t12\n' +
        'Uid:\t0\t1000\t0\nGid:\t0\t0\t0\nGroups:\t\nNode:\tnode2\nCpu:\t1500\n' +
        'Memory:\t65536\nNice:\t0\nPlaced:\tno\n',
    );
    expect(await read('proc/12/cmdline')).toBe('/bin/primes\x001000\x005\0');
    expect(await read('proc/nodes')).toBe('0 node1 500 1048576 262144 2\n');
    expect(await read('proc/rdisk')).toBe('wanted 2\ncopy node3\nsent 396 4096\n');
    expect(await read('proc/12/node')).toBe('node2\n');
    expect(await read('proc/12/maps')).toBe('00000000-00010000 rw-p 00000000 00:00 0 [memory]\n');
    const { usedBytes, files } = system.vfs.control.usage();
    expect(await read('proc/statvfs')).toBe(
      `/ 1000000 ${usedBytes} 100000 ${files}\n/run 16777216 0 100000 ${files}\n`,
    );
    expect(await read('proc/uptime')).toBe('12.34\n');
    expect(await read('proc/meminfo')).toBe('MemTotal:\t1024 kB\nMemFree:\t768 kB\n');
    expect(refreshes).toBe(1);
  });

  it('is of one moment for a while, and then of a new one', async () => {
    const status = await open('proc/12/status');
    view = { ...view, processes: [] };
    expect(await open('proc/12/status')).toBeGreaterThan(0);
    nowMs += 1_000;
    expect(await open('proc/12/status')).toBe(ENOENT);
    expect(system.read(ONE, status)!.text).toContain('Pid:\t12');
    expect(refreshes).toBe(2);
  });

  it('is refreshed by a replica that takes over during a refresh', async () => {
    system.vfs.control.whenAsked(() => {});
    expect(system.ask(ONE, VFS_OPEN, { [FD]: 3 }, 'proc/uptime')).toBeUndefined();
    system.vfs.control.putBackWaiting();
    show();
    expect(await read('proc/uptime')).toBe('12.34\n');
  });

  it('is refreshed for each new reader', async () => {
    expect(await read('proc/12/node')).toBe('node2\n');
    view = { ...view, processes: [{ ...PROCESS, node: 'node1' }] };
    const directories = [{ path: '/', as: '/' }];
    system.vfs.control.attach(TWO, { stdinPath: null, directories, ttyId: 8 });
    expect(await ask(VFS_OPEN, 'proc/12/node', { [RIGHTS]: RIGHT.FD_READ }, TWO)).toBeGreaterThan(0);
    expect(refreshes).toBe(2);
  });

  it('is shown to who has waited for it, however long it took to be made', async () => {
    const { processes } = view;
    view = {
      ...view,
      get processes() {
        nowMs += 1_000;
        return processes;
      },
    };
    expect(await read('proc/12/node')).toBe('node2\n');
    expect(refreshes).toBe(1);
  });

  it('cannot be changed, by programs or from outside', async () => {
    expect(await ask(VFS_MKDIR, 'proc/mine')).toBe(EROFS);
    expect(await ask(VFS_OPEN, 'proc/new', { [OPEN_FLAGS]: OPEN_CREATE, [RIGHTS]: RIGHTS_FILE })).toBe(EROFS);
    expect(await ask(VFS_UNLINK, 'proc/uptime')).toBe(EROFS);
    expect(await ask(VFS_RMDIR, 'proc')).toBe(EROFS);
    expect(system.write(ONE, await open('proc/uptime', RIGHTS_FILE), 'x')!.type).toBe(ENOTCAPABLE);
    const { control } = system.vfs;
    expect(() => control.writeFile('/proc/new', Buffer.from('x'))).toThrow('is read-only');
    expect(() => control.remove('/proc', true)).toThrow('is read-only');
    expect(() => control.rename('/tmp', '/proc/tmp')).toThrow('is read-only');
  });

  it('can be read on at a new primary', async () => {
    const status = await open('proc/12/status');
    system.move(VfsHandover.parse(JSON.parse(JSON.stringify(system.vfs.control.handover()))));
    show();
    expect(system.read(ONE, status)!.text).toContain('Node:\tnode2');
    expect(await read('proc/uptime')).toBe('12.34\n');
  });
});

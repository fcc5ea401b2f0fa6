/** Serves PoolDiskMethods: the disks of a DRVM that needs no slice here. QEMU's image locks keep them from a guest that runs. */

import { join } from 'node:path';
import {
  type CopyOfGuest,
  type DiskCopy,
  DrvsError,
  guestName,
  hostUidOf,
  msg,
  PoolDiskMethods,
  PoolDisksOwner,
  type RpcContext,
  TASK_UID,
  textsFields,
} from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import type { z } from 'zod';
import { startChild } from '../../host/images/child.js';
import type { NodeResources } from '../../host/node-resources.js';
import { execute } from '../../host/programs.js';
import { copyFiles, copyFolder, DiskCopies, removeCopy } from '../disks/copies.js';
import {
  DISK_FUNCTIONS,
  diskNames,
  diskPath,
  type GuestDisk,
  notFrozen,
  type RunScript,
} from '../disks/disk-set.js';
import { changeSnapshot, listSnapshots, neverBooted } from '../disks/snapshots.js';
import { diskSizesOf, noSuchGuest, parseGuestRecords } from '../record.js';
import { emptyHomes } from './empty-homes.js';
import { jailedCommand, RUN_TIMEOUT_MS, toolsFolder } from './jails.js';

type Method = keyof typeof PoolDiskMethods;
type Handlers = {
  [M in Method]: (params: z.output<(typeof PoolDiskMethods)[M]['params']>) => Promise<unknown>;
};

const TOOL_MEMORY_BYTES = 2 ** 30;
const MAX_RECORDS_BYTES = 16 * 2 ** 20;
const READ_AHEAD_BYTES = 2 ** 19;
const READ_SCRIPTS = {
  // The open file leaves its folder first, because NFS keeps it under a hidden name until it is closed.
  disk: 'exec <"$1"; mv "$1" "/pool/work/$2"; rm "/pool/work/$2"; cat',
  firmware: 'cat "$1"',
  all: `${DISK_FUNCTIONS}cd "\${1%/*}"; tar -c $(disks_of "$(basename "$1" .qcow2)")`,
};

export class PoolDisks {
  readonly #copies = new DiskCopies();
  /** By DRVM. */
  readonly #changes = new KeyedQueue();

  constructor(private readonly node: NodeResources) {}

  async call(drvmId: string, method: string, params: unknown, context: RpcContext): Promise<unknown> {
    if (!Object.hasOwn(PoolDiskMethods, method))
      throw new DrvsError('NotFound', 'the files of a vm DRVM need its container');
    const handlers = await this.#handlers(drvmId, PoolDisksOwner.parse(params), context);
    return handlers[method as Method](PoolDiskMethods[method as Method].params.parse(params) as never);
  }

  async #handlers(drvmId: string, owner: PoolDisksOwner, context: RpcContext): Promise<Handlers> {
    const poolFolder = await this.node.pool.pathOf(drvmId);
    const place = { folder: await toolsFolder(), poolFolder, uid: hostUidOf(owner, TASK_UID) };
    const limited = async (...command: string[]): Promise<string[]> => [
      `--data=${TOOL_MEMORY_BYTES}`,
      ...(await jailedCommand(place, command)),
    ];
    const run: RunScript = async (script, ...args) =>
      execute('prlimit', await limited('sh', '-ec', script, 'sh', ...args.map(String)), {
        timeoutMs: RUN_TIMEOUT_MS,
      }).catch((error: Error) => {
        throw new DrvsError('StateConflict', error.message.replace(/^prlimit failed \(.*?\): /, ''));
      });
    const disks = Array.from({ length: owner.guests }, (_, nth) => ({ number: nth + 1, run }));
    const diskOf = (name: string): GuestDisk => {
      const disk = disks.find(({ number }) => guestName(number) === name);
      if (disk) return disk;
      throw noSuchGuest(name);
    };
    const stopped = {
      disks,
      isOverLimit: async () => Number.parseInt(await run('du -sB1 /pool/home'), 10) > owner.homeGiB * 2 ** 30,
      whileFrozen: (work: () => Promise<void>) => work().then(() => []),
      powerOff: async () => {},
    };
    const stemOf = ({ guest, copy }: CopyOfGuest): string =>
      `${copyFolder(copy)}/${guestName(diskOf(guest).number)}`;
    return {
      'guest.listSnapshots': () => listSnapshots(disks),
      'guest.snapshot': (request) => this.#changes.run(drvmId, () => changeSnapshot(stopped, request)),
      'guest.copyDisk': ({ guest, copy }) =>
        this.#copies.advance(copy, run, (folder) => copyStopped(diskOf(guest), folder, poolFolder)),
      'guest.emptyHomes': async (copy) => ({ isEmptied: await emptyHomes(run, stemOf(copy)) }),
      'guest.removeCopy': ({ copy }) => removeCopy(run, copy).then(() => ({})),
      'guest.readCopy': async ({ guest, copy, part, disk }) => {
        const stem = stemOf({ guest, copy });
        const path = stem + (part === 'firmware' ? '.firmware' : diskNames(disk).at(-1)!.ending);
        const sizeBytes = await sizeOf(run, path);
        await context.chunk({ sizeBytes: part === 'all' ? 0 : sizeBytes });
        await sendOutput(
          await limited('sh', '-ec', READ_SCRIPTS[part], 'sh', path, `${copy}.${disk}`),
          context,
        );
        return {};
      },
    };
  }
}

async function sizeOf(run: RunScript, path: string): Promise<number> {
  const size = await run('ls /pool/work/copies >/dev/null 2>&1 && stat -c %s "$1" 2>/dev/null || :', path);
  if (size !== '') return Number(size);
  throw new DrvsError('NotFound', 'the export has no such file, or has ended', {
    hint: 'Export the guest again.',
  });
}

async function sendOutput(args: string[], { chunk, signal }: RpcContext): Promise<void> {
  const { process: child, done } = startChild('prlimit', args, { signal });
  const pending: Buffer[] = [];
  try {
    for await (const bytes of child.stdout!) {
      pending.push(bytes);
      if (pending.reduce((sum, { length }) => sum + length, 0) >= READ_AHEAD_BYTES)
        await chunk({}, Buffer.concat(pending.splice(0)));
    }
    await done;
    await chunk({}, Buffer.concat(pending));
  } finally {
    child.kill('SIGKILL');
  }
}

async function copyStopped(
  disk: GuestDisk,
  folder: string,
  poolFolder: string,
): Promise<Omit<DiskCopy, 'isReady'>> {
  if ((await disk.run('true </pool/home; [ -e "$1" ] || echo missing', diskPath(disk.number))) !== '')
    throw neverBooted(disk.number);
  const read = [
    `if=${join(poolFolder, 'state/guests.json')}`,
    'iflag=nofollow,count_bytes',
    `count=${MAX_RECORDS_BYTES}`,
  ];
  // The disk is whole without the record, which only describes the guest.
  const records = await execute('dd', read)
    .then(parseGuestRecords)
    .catch(() => []);
  const record = records[disk.number - 1] ?? { number: disk.number };
  await copyFiles(disk, folder, Math.max(1, diskSizesOf(record).length));
  const { saved, hasAgent } = record;
  return {
    ...textsFields('warning', saved ? [notFrozen(guestName(disk.number), msg`the copy`)] : []),
    hasAgent,
  };
}

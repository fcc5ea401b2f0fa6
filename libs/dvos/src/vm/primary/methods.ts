/** The requests that a `vm` DRVM serves in its own way, but for those about files. */

import {
  type ConsoleRow,
  DrvsError,
  guestName,
  type JobHistoryMethods,
  MAX_GUESTS,
  type OpenConsole,
  textsFields,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { OptionalMethods } from '../../driver/methods.js';
import { suspendWithin } from '../../driver/suspension.js';
import { ConsoleManager } from '../../processes/consoles.js';
import type { Task } from '../../supervisor/primary/task.js';
import type { PrimaryMethods, TaskSystem } from '../../supervisor/primary/task-system.js';
import { DiskCopies } from '../disks/copies.js';
import { listSnapshots } from '../disks/snapshots.js';
import { GuestBackups } from './backups.js';
import { openPort, openScreen } from './connections.js';
import { copyForExport } from './disk-copies.js';
import { diskOf, growDisks } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { migratePart } from './migration.js';
import { awaitDisconnected } from './outbound.js';
import { guestRow, listParts } from './rows.js';
import { SERIAL_CONSOLES_FROM } from './serial-console.js';
import { controlGuest } from './shutdown.js';
import { changeGuestSnapshot } from './snapshots.js';
import { suspendGuests } from './suspension.js';

/** People share the guest's one user, and so one login task. */
const USER = 'user';
/** A forced stop may be cancelled before it begins, and must not affect a later one. */
const FORCED_STOP_MS = 60_000;

const unknownJob = (): never => {
  throw new DrvsError('NotFound', 'Invalid job id specified');
};
/** A `vm` DRVM has no job queue. Its capabilities refuse the methods that are omitted here. */
const NO_JOBS: Omit<
  OptionalMethods['slurmJobs'],
  | 'job.submit'
  | 'job.planDrain'
  | 'job.export'
  | 'job.import'
  | keyof typeof JobHistoryMethods
  | `${'crontab' | 'service'}.${string}`
> = {
  'job.list': () => [],
  'job.usage': () => [],
  'job.dailyUsage': () => [],
  'job.projectCharges': () => [],
  'job.offer': () => ({ isNeeded: false, rooms: [] }),
  'job.borrow': () => ({ wanted: [], returned: [] }),
  'job.reserve': () => ({}),
  'job.saved': () => [],
  'job.countOfDepartment': () => ({ running: 0, waiting: 0, otherTasks: 0 }),
  'job.save': unknownJob,
  'job.resumeInPlace': () => [],
  'job.listUnfit': () => [],
  'job.listUnsavable': () => [],
  'job.requeueOn': () => [],
  'job.endTasksOn': unknownJob,
  'job.previewRequeue': () => [],
  'job.show': unknownJob,
  'job.report': unknownJob,
  'job.script': unknownJob,
  'job.submitLike': unknownJob,
  'job.output': unknownJob,
  'job.control': unknownJob,
};

export const isShell = ({ command, echo }: OpenConsole): boolean => command.length === 0 && echo;

/** The guest that a connection reaches over the network: the one with that pid, or a first guest without an agent. */
export const directTarget = ({ all }: Guests, { pid }: { pid?: number }): Guest | undefined =>
  all.find(({ record, hasAgent }) => record.number === (pid ?? 1) && (pid !== undefined || !hasAgent));

export function vmMethods(
  guests: Guests,
  {
    methods: base,
    interactive,
    consoles,
    ports,
  }: Pick<TaskSystem, 'methods' | 'interactive' | 'consoles' | 'ports'>,
): PrimaryMethods {
  const { deps } = guests;
  /** A service of the system belongs to no task, so the login task connects to it. */
  const ensureLogin = (signal: AbortSignal): Promise<Task> =>
    interactive.logins.ensure({ user: USER }, signal);
  return {
    ...base,
    ...NO_JOBS,
    ...new GuestBackups(guests).methods,
    ...diskMethods(guests),
    ...consoleMethods(guests, consoles),
    'process.start'(params, context) {
      const node = params.node ?? guestName(1);
      if (node !== guestName(1) && params.temporaryFiles?.includes(params.program)) {
        throw new DrvsError('InvalidInput', 'uploads reach only guest1', {
          hint: 'Send the program on standard input, or copy it from guest1.',
        });
      }
      return base['process.start']({ ...params, node }, context);
    },
    'process.list': (params, context) => guests.measure().then(() => base['process.list'](params, context)),
    'process.kill'(params, context) {
      if (!listParts(guests).some(({ pid }) => pid === params.pid))
        return base['process.kill'](params, context);
      throw new DrvsError('InvalidInput', 'a guest and its memory take no signals', {
        hint: 'Use `drvs guest restart` or `drvs drvm stop`.',
      });
    },
    async 'process.migrate'(params) {
      await awaitDisconnected(guests, params);
      return guests.change(() => migratePart(guests, params));
    },
    async 'stream.open'({ stream, target }, context) {
      if (target.kind === 'port' || target.kind === 'forward') await ensureLogin(context.signal);
      return base['stream.open']!(
        { stream, target: 'user' in target ? { ...target, user: USER } : target },
        context,
      );
    },
    async 'port.connect'(params, context) {
      const guest = directTarget(guests, params);
      if (guest) {
        await ports.serve(params, context, async () => ({
          pid: guest.record.number,
          stream: await openPort(guests, guest, params),
        }));
        return {};
      }
      await ensureLogin(context.signal);
      return base['port.connect']!({ ...params, user: USER }, context);
    },
    'system.suspend': ({ timeoutMs }) =>
      suspendWithin(deps.spec().drvmName, timeoutMs, deps.signal, (signal) =>
        guests.change(() => suspendGuests(guests, signal)),
      ),
    'guest.list': () => guests.all.map((guest) => guestRow(guests, guest)),
    async 'guest.control'({ guest, action, force }) {
      await controlGuest(guests, guests.named(guest), action, force);
      return guestRow(guests, guests.named(guest));
    },
    'guest.skipShutdown'() {
      guests.forcedStop = new Deadline(FORCED_STOP_MS);
      guests.wake();
      return {};
    },
    async 'guest.connectScreen'(params, context) {
      const guest = guests.named(params.guest);
      await ports.serve(params, context, async () => ({
        pid: guest.record.number,
        stream: openScreen(guests, guest),
      }));
      return {};
    },
  };
}

function diskMethods(guests: Guests): Partial<OptionalMethods['guests']> {
  const { slices } = guests;
  const copies = new DiskCopies();
  return {
    'guest.listSnapshots': () => listSnapshots(guests.all.map((guest) => diskOf(guests, guest))),
    'guest.snapshot': (params) => guests.change(() => changeGuestSnapshot(guests, params)),
    'guest.growDisks': async ({ diskGiB }) => textsFields('warning', await growDisks(guests, diskGiB)),
    'guest.copyDisk': ({ guest, copy }) =>
      copies.advance(
        copy,
        (...script) => slices.run(slices.peers.self, ...script),
        (folder) => copyForExport(guests, guests.named(guest), folder),
      ),
  };
}

function consoleMethods(guests: Guests, { methods: tasks }: ConsoleManager): OptionalMethods['consoles'] {
  const guestOf = ({ node }: OpenConsole): Guest => guests.named(node ?? guestName(1));
  const { methods: serial } = new ConsoleManager({
    maxConsoles: MAX_GUESTS,
    replaysToFirstViewer: true,
    closed: guests.deps.signal,
    all: () => guests.all.map((guest) => guest.serial),
    start: async (request) => guestOf(request).serial,
  });
  const ownerOf = ({ console }: { console: number }): typeof tasks =>
    console > SERIAL_CONSOLES_FROM ? serial : tasks;
  return {
    'console.open'(params, context) {
      const guest = guestOf(params);
      if (!guest.isUsable && isShell(params)) return serial['console.open'](params, context);
      if (!guest.isUsable) throw guest.notUsable();
      return tasks['console.open']({ ...params, node: guest.name, user: USER }, context);
    },
    'console.list': (params, context) =>
      [tasks, serial].flatMap((owner) => owner['console.list'](params, context) as ConsoleRow[]),
    'console.attach': (params, context) => ownerOf(params)['console.attach'](params, context),
    'console.input': (params, context) => ownerOf(params)['console.input'](params, context),
    'console.resize': (params, context) => ownerOf(params)['console.resize'](params, context),
    'console.close': (params, context) => ownerOf(params)['console.close'](params, context),
  };
}

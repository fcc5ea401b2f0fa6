/** The primary of a `vm` DRVM: the shared task system, with its tasks and files in guests. */

import { setTimeout as delay } from 'node:timers/promises';
import {
  APPLICATIONS_FOLDER,
  type ApplicationName,
  DrvsError,
  guestName,
  hasTag,
  type Localizable,
  msg,
  type OpenConsole,
  type ProcessRow,
  policyOf,
  requireFeature,
  taskAddress,
  textsFields,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { DrvmMethod, Params } from '../../driver/methods.js';
import { suspendedError } from '../../driver/suspension.js';
import { People } from '../../supervisor/people/people.js';
import { slicePlaces } from '../../supervisor/primary/places.js';
import { type PrimaryMethods, TaskSystem } from '../../supervisor/primary/task-system.js';
import type { Handover } from '../../supervisor/primary/task-table.js';
import type { TermOptions } from '../../supervisor/primary/term.js';
import { applyReport } from '../../supervisor/primary/usage.js';
import type { Primary } from '../../supervisor/role.js';
import { guestFileMethods, guestUploads } from '../agent/file-methods.js';
import { GuestFiles } from '../agent/guest-files.js';
import { applicationDisk } from '../qemu/command-line.js';
import { type GuestRecord, partsOf } from '../record.js';
import type { Tunnels } from '../tunnels.js';
import { awaitRelayed } from './connections.js';
import { DiskReader } from './disk-reader.js';
import { growGuests } from './growth.js';
import type { Guest } from './guest.js';
import { guestPlaces, reportOf } from './guest-places.js';
import { Guests } from './guests.js';
import { directTarget, isShell, vmMethods } from './methods.js';
import { reconcile } from './reconcile.js';
import { guestRow, LAST_RESERVED_PID, listParts, partRows } from './rows.js';
import { copySftpServer } from './sftp-server.js';
import { stopGuests } from './shutdown.js';
import { Slices } from './slices.js';
import { isSuspended } from './suspension.js';

const MEASURE_EVERY_MS = 5_000;

export class VmPrimary implements Primary {
  readonly system: TaskSystem;
  readonly guests: Guests;
  readonly methods: PrimaryMethods;
  /** Only when a suspended DRVM is started for its files. */
  readonly #diskReader: DiskReader | null;

  constructor(options: TermOptions, table: Handover, records: GuestRecord[], tunnels: Tunnels) {
    const files = new GuestFiles({
      ask: (...request) => (this.#reader ?? this.guests.all[0]!).agent.ask(...request),
    });
    const sftpCopies = new SerialQueue();
    this.system = new TaskSystem(
      // The tasks of a suspended guest outlast a start for its storage alone.
      { ...options, isStorageOnly: false },
      { ...table, lastPid: Math.max(table.lastPid, LAST_RESERVED_PID) },
      {
        places: guestPlaces(slicePlaces(options.peers), () => this.guests),
        uploads: guestUploads(files),
        people: new People(options),
        loginNode: guestName(1),
        addressOf: ({ index }) => taskAddress(this.guests.at(index)!.record.number),
        placesToRestart: (task) =>
          parts.nodes
            .usable()
            .flatMap((node) => (node.index === task.index ? { ...node, isOpen: true } : [])),
        rows: (tasks) => this.#rows(tasks),
        installApplication: (name) => this.#installApplication(name),
        copySftpServer: (folder) =>
          sftpCopies.run(() => copySftpServer(parts, this.guests.all[0]!.agent, folder)),
        queueRun: async () => requireFeature('vm', 'slurmJobs'),
        isHolding: () => false,
        isFrozen: () => false,
        outsideFreeze: (work) => work(),
      },
    );
    const { parts } = this.system;
    parts.files.usage.attach({ listDeleted: async () => [], listOutput: () => parts.table.keptOutputs() });
    const { isStorageOnly } = options;
    const guests: Guests = new Guests(
      { ...parts, reconcile: () => reconcile(guests), readerJail: () => this.#diskReader?.jail },
      new Slices(options.peers, tunnels, parts.signal),
      records,
      isStorageOnly,
    );
    const isReadable = isStorageOnly && records[0]?.saved && records[0].isSynced;
    this.#diskReader = isReadable ? new DiskReader(guests, guests.all[0]!) : null;
    this.guests = guests;
    this.methods = {
      ...vmMethods(guests, this.system),
      ...guestFileMethods(files),
      'guest.grow': (params) => this.#grow(params),
    };
  }

  get #reader(): DiskReader | null {
    return isSuspended(this.guests) ? this.#diskReader : null;
  }

  countOn(index: number): number {
    return listParts(this.guests).filter(({ jail }) => jail.index === index).length;
  }

  /** A task is on no node of its own, so drains and planners see only its guest. */
  #rows(own: ProcessRow[]): ProcessRow[] {
    if (isSuspended(this.guests)) return [];
    const tasks = own.map((row) => ({
      ...row,
      node: `${guestRow(this.guests, this.guests.named(row.node)).node ?? ''}/${row.node}`,
    }));
    return [...partRows(this.guests), ...tasks];
  }

  admit(method: DrvmMethod, params: unknown, signal: AbortSignal): Promise<void> | undefined {
    const needsFiles = policyOf(method).rights === 'file';
    const entersGuest = needsFiles || hasTag(method, 'entersGuest');
    const changesGuest = hasTag(method, 'changesGuest');
    if (!entersGuest && !changesGuest) return undefined;
    const { guests } = this;
    const { spec, isStopping, signal: closed } = this.system.parts;
    if (this.#reader && !isStopping() && needsFiles && hasTag(method, 'keepsFiles'))
      return this.#reader.open();
    const needsAgent = entersGuest && method !== 'console.open';
    if (isSuspended(guests) && (changesGuest || (needsAgent && guests.isHeld)))
      throw suspendedError(spec().drvmName);
    if (!entersGuest) return undefined;
    // Only its own kernel may read a guest's disk, so a course's hand-out or collection boots it.
    if (guests.isHeld && !isStopping() && needsFiles) {
      guests.isHeld = false;
      guests.wake();
    }
    if (guests.isHeld) throw new DrvsError('StateConflict', msg`${spec().drvmName} is not running`);
    const guest = guests.named((params as { node?: string | null }).node ?? guestName(1));
    if (method === 'port.connect' && directTarget(guests, params as Params<'port.connect'>)) return undefined;
    const { target } = params as Partial<Params<'stream.open'>>;
    // The API then falls back on `port.connect`.
    if (target?.kind === 'forward' && directTarget(guests, target)) throw guest.notUsable();
    // Without an agent, a console is the serial one.
    if (
      guest.isUsable ||
      (!needsAgent && isShell(params as OpenConsole) && (guest.state !== 'running' || !guest.hasAgent))
    )
      return undefined;
    return guest.untilUsable(AbortSignal.any([signal, closed]));
  }

  async #installApplication(name: ApplicationName): Promise<void> {
    const { guests } = this;
    const guest = guests.all[0]!;
    await guests.slices.call(guest.instance.qemu.index, 'vm.packApplication', { name });
    await guests.change(async () => {
      const { instance, qmp } = guest;
      if (instance.applications.includes(name)) return;
      const { node, device } = applicationDisk(name, instance.applications.length);
      if ((await qmp.removeNodes(name)).length === 0) {
        await qmp.call('blockdev-add', node);
        await qmp.call('device_add', device);
      }
      instance.applications.push(name);
      await guests.store();
    });
    const [disk, folder] = [`/dev/disk/by-id/virtio-drvs-${name}`, `${APPLICATIONS_FOLDER}/${name}`];
    await guest.agent.runScript(
      `for _ in $(seq 30); do [ -e ${disk} ] || sleep 1; done; mkdir -p ${folder}; mount -r ${disk} ${folder} || :`,
    );
  }

  async open(): Promise<void> {
    await this.system.open();
    void this.guests.watch();
    for (const guest of this.guests.all) void this.#watchTasks(guest);
  }

  prepareMove(): Promise<void> {
    return awaitRelayed(this.guests);
  }

  async handOver(timeoutMs: number): Promise<Handover | null> {
    const saveScreens = async (): Promise<void> => {
      for (const { record, serial } of this.guests.all)
        record.screen = { end: serial.screen.end, base64: serial.screen.pack() };
      await this.guests.store();
    };
    void this.guests.change(saveScreens).catch(logFailure('storing the serial consoles'));
    return this.system.handOver(timeoutMs);
  }

  /** @param isAlone a guest that does not use this slice runs on */
  async stop(graceMs: number, isAlone: boolean): Promise<void> {
    const { guests } = this;
    guests.isHeld = true;
    this.system.term.beginStop();
    this.#diskReader?.close();
    const isAffected = ({ instance }: Guest): boolean =>
      !isAlone || partsOf(instance).some(({ jail }) => jail.index === guests.slices.peers.self);
    await stopGuests(guests, isAffected, graceMs > 0);
    await this.system.stop(0, isAlone || isSuspended(guests));
  }

  async #grow({
    slices,
  }: Params<'guest.grow'>): Promise<{ warnings: string[]; warningTexts?: Localizable[] }> {
    const warnings = await growGuests(this.guests, slices);
    // A new task takes its number of threads and its heap size from the last measurement.
    await Promise.all(this.guests.all.map((guest) => this.#measure(guest)));
    return textsFields('warning', warnings);
  }

  async #watchTasks(guest: Guest): Promise<void> {
    const { signal } = this.system.parts;
    for (; !signal.aborted; await delay(MEASURE_EVERY_MS, undefined, { ref: false }))
      await this.#measure(guest);
  }

  /** Also notices an agent that hangs, and an init that root has killed. */
  async #measure(guest: Guest): Promise<void> {
    const { parts } = this.system;
    const report =
      guest.isUsable && (await reportOf(this.guests, guest).catch(logFailure(`measuring ${guest.name}`)));
    if (!report || parts.signal.aborted) return;
    for (const task of guest.tasks)
      if (report.tasks.some(({ pid, isRunning }) => pid === task.pid && !isRunning))
        parts.links.disconnect(task);
    applyReport(parts, guest.index, report);
  }
}

/** The primary of a `vm` DRVM: that of `linux`, with its tasks and files in guests. */

import { setTimeout as delay } from 'node:timers/promises';
import {
  APPLICATIONS_FOLDER,
  type ApplicationName,
  DrvsError,
  guestName,
  msg,
  type OpenConsole,
  type ProcessRow,
  taskAddress,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { DrvmMethod } from '../../driver/methods.js';
import { suspendedError } from '../../driver/suspension.js';
import type { JobTable } from '../../linux/jobs/job-table.js';
import type { NodeLoad } from '../../linux/primary/placement.js';
import { Primary, type PrimaryOptions } from '../../linux/primary/primary.js';
import type { Task } from '../../linux/primary/task.js';
import type { Handover } from '../../linux/primary/task-table.js';
import { applyReport } from '../../linux/primary/usage.js';
import type { Peers } from '../../linux/slice/peers.js';
import { guestFileMethods, guestUploads } from '../agent/file-methods.js';
import { GuestFiles } from '../agent/guest-files.js';
import { applicationDisk } from '../qemu/command-line.js';
import { type GuestRecord, partsOf } from '../record.js';
import type { Tunnels } from '../tunnels.js';
import type { Guest } from './guest.js';
import { GuestPeers } from './guest-peers.js';
import { Guests } from './guests.js';
import { isShell, vmMethods } from './methods.js';
import { guestRow, LAST_RESERVED_PID, listParts, partRows } from './rows.js';
import { copySftpServer } from './sftp-server.js';
import { stopGuests } from './shutdown.js';
import { Slices } from './slices.js';
import { isSuspended } from './suspension.js';

const MEASURE_EVERY_MS = 5_000;
/** These need a guest's agent. */
const IN_GUEST = /^(file\.|process\.start|stream\.open|port\.connect|application\.start)/;
const READS_FILES = /^file\.(read|readTree|stat|list)$/;

export class VmPrimary extends Primary {
  declare readonly peers: GuestPeers;
  readonly guests: Guests;
  readonly #sftpCopies = new SerialQueue();
  readonly #files: GuestFiles;
  readonly #methods: Primary['methods'];

  constructor(
    options: PrimaryOptions & { peers: Peers },
    table: Handover,
    jobs: JobTable,
    records: GuestRecord[],
    tunnels: Tunnels,
  ) {
    // The tasks of a suspended guest outlast a start for its storage alone.
    super(
      { ...options, peers: new GuestPeers(options.peers), isStorageOnly: false },
      { ...table, lastPid: Math.max(table.lastPid, LAST_RESERVED_PID) },
      jobs,
    );
    this.guests = new Guests(
      this,
      new Slices(options.peers, tunnels, this.signal),
      records,
      options.isStorageOnly,
    );
    this.peers.guests = this.guests;
    this.#files = new GuestFiles({
      ask: (...request) => (this.#reader ?? this.guests.all[0]!).agent.ask(...request),
    });
    this.#methods = { ...vmMethods(this.guests, super.methods), ...guestFileMethods(this.#files) };
  }

  get #reader(): Guests['reader'] {
    return isSuspended(this.guests) ? this.guests.reader : null;
  }

  override get methods(): Primary['methods'] {
    return this.#methods;
  }

  override get uploads(): Primary['uploads'] {
    return guestUploads(this.#files);
  }

  override get launcherEnvironment(): Record<string, string> {
    return {};
  }

  override placesToRestart(task: Task): NodeLoad[] {
    return this.nodes
      .usable()
      .flatMap((node) => (node.index === task.index ? { ...node, isOpen: true } : []));
  }

  override addressOf({ index }: Task): string {
    return taskAddress(this.peers.guestAt(index)!.record.number);
  }

  override countOn(index: number): number {
    return listParts(this.guests).filter(({ jail }) => jail.index === index).length;
  }

  /** A task is on no node of its own, so drains and planners see only its guest. */
  override rows(ended?: readonly Task[]): ProcessRow[] {
    if (ended) return super.rows(ended);
    if (isSuspended(this.guests)) return [];
    const tasks = super.rows().map((row) => ({
      ...row,
      node: `${guestRow(this.guests, this.guests.named(row.node)).node ?? ''}/${row.node}`,
    }));
    return [...partRows(this.guests), ...tasks];
  }

  override admit(method: DrvmMethod, params: unknown, signal: AbortSignal): Promise<void> | undefined {
    const { guests } = this;
    if (this.#reader && !this.isStopping && READS_FILES.test(method)) return this.#reader.open();
    const needsAgent = IN_GUEST.test(method);
    const changesDisk = method === 'guest.control' || method === 'guest.snapshot';
    if (isSuspended(guests) && (changesDisk || (needsAgent && guests.isHeld)))
      throw suspendedError(this.o.spec().drvmName);
    if (!needsAgent && method !== 'console.open') return undefined;
    // Only its own kernel may read a guest's disk, so a course's hand-out or collection boots it.
    if (guests.isHeld && !this.isStopping && method.startsWith('file.')) {
      guests.isHeld = false;
      guests.wake();
    }
    if (guests.isHeld) throw new DrvsError('StateConflict', msg`${this.o.spec().drvmName} is not running`);
    const guest = guests.named((params as { node?: string | null }).node ?? guestName(1));
    // Without an agent, a console is the serial one.
    if (guest.isUsable || (!needsAgent && isShell(params as OpenConsole) && guest.state !== 'running'))
      return undefined;
    return guest.untilUsable(AbortSignal.any([signal, this.signal]));
  }

  override async installApplication(name: ApplicationName): Promise<void> {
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

  override async installSftpServer(): Promise<string> {
    const folder = await super.installSftpServer();
    await this.#sftpCopies.run(() => copySftpServer(this, this.guests.all[0]!.agent, folder));
    return folder;
  }

  override async open(): Promise<void> {
    await super.open();
    void this.guests.watch();
    for (const guest of this.guests.all) void this.#watchTasks(guest);
  }

  override async handOver(timeoutMs: number): Promise<Handover | null> {
    const saveScreens = async (): Promise<void> => {
      for (const { record, serial } of this.guests.all)
        record.screen = { end: serial.screen.end, base64: serial.screen.pack() };
      await this.guests.store();
    };
    void this.guests.change(saveScreens).catch(logFailure('storing the serial consoles'));
    return super.handOver(timeoutMs);
  }

  /** @param isAlone a guest that does not use this slice runs on */
  override async stop(graceMs: number, isAlone: boolean): Promise<void> {
    const { guests } = this;
    guests.isHeld = true;
    this.isStopping = true;
    guests.reader?.close();
    const isAffected = ({ instance }: Guest): boolean =>
      !isAlone || partsOf(instance).some(({ jail }) => jail.index === this.peers.self);
    await stopGuests(guests, isAffected, graceMs > 0);
    await super.stop(0, isAlone || isSuspended(guests));
  }

  /** Also notices an agent that hangs, and an init that root has killed. */
  async #watchTasks(guest: Guest): Promise<void> {
    for (; !this.signal.aborted; await delay(MEASURE_EVERY_MS, undefined, { ref: false })) {
      const report =
        guest.isUsable && (await this.peers.report(guest).catch(logFailure(`measuring ${guest.name}`)));
      if (!report || this.signal.aborted) continue;
      for (const task of guest.tasks)
        if (report.tasks.some(({ pid, isRunning }) => pid === task.pid && !isRunning))
          this.links.disconnect(task);
      applyReport(this, guest.index, report);
    }
  }
}

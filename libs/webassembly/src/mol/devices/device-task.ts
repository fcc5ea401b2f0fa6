import type { GivenDevice } from '@drvs/contracts';
import {
  DEV_ANNOUNCE,
  type DeviceAnnouncement,
  type DeviceReply,
  DiskBackEnd,
  EINVAL,
  ENODEV,
  type IpcKernel,
  Message,
  OK,
  type Privileges,
  putReply,
  readRequest,
  SYSTASK,
  statusName,
  VFS,
} from '@drvs/drvmm-core';
import {
  FOLDER_ANNOUNCE,
  FOLDER_LIST,
  FOLDER_READ,
  FolderRequest,
  parseAs,
  putFolderReply,
  REQUEST,
} from '../../abi/folder-protocol.js';
import { BETWEEN_TASKS } from '../../abi/inet-protocol.js';
import type { DriverRecord } from '../nodes/systask.js';
import { BATCH_MESSAGES } from '../replication/batch-channel.js';
import { FailureRate, reasonOf } from '../servers/rs/rs.js';
import { DeviceFiles } from './device-files.js';
import { openHostDisk } from './host-disk.js';
import { folderStatus, HostFolder } from './host-folder.js';

/** It serves VFS; with its peers it exchanges only connection traffic. */
const PRIVILEGES: Privileges = {
  sendTo: new Set([VFS]),
  maySend: true,
  kernelCalls: new Set([...BETWEEN_TASKS, ...BATCH_MESSAGES]),
};

const CHECKS_PER_TIMEOUT = 8;
export const DEVICE_TIMEOUT_MS = 60_000;
const FAILURES_WITHIN_MS = 60_000;
export const MAX_DRIVER_FAILURES = 10;

export interface DriverHost {
  readonly ipc: IpcKernel;
  /** Names this process: another one begins with other devices. */
  readonly life: string;
  /** Drivers that fail more often within a minute are left out: their devices are gone until the DRVM gets others. */
  readonly failuresMost: number;
  /** A device that has not responded for so long hangs. */
  readonly patienceMs: number;
  /** Takes what is not about devices. */
  others(message: Message, data: Uint8Array): boolean;
  /** What has happened, for the DRVM's users. */
  report(text: string): void;
}

/**
 * The drivers of a container: its system task, which serves VFS, wherever the primary is, with the devices that this node has
 * given to the DRVM, and announces them.
 *
 * Drivers that crash, at a request or when the host calls back, or that send invalid replies, restart together, under another incarnation: to the primary
 * their devices are gone and come again, so that who has one open gets ENODEV and may open it again. A disk's transfers know
 * nothing of each other: of one that crashes, the caller alone hears, by EIO.
 *
 * Neither reading nor writing waits at the host. A device whose driver does not come back all the same hangs, and is gone
 * until it does: opened once more it would only take another of the threads that all files need.
 */
export class DeviceTask {
  readonly #host: DriverHost;
  readonly #ipc: IpcKernel;
  #files!: DeviceFiles;
  #disks!: DiskBackEnd;
  readonly #failures: FailureRate;
  /** How often all drivers have restarted. A restart invalidates their devices. */
  #renewals = 0;
  /** Devices given up alone count too. */
  #restarts = 0;
  #lastFailure = '';
  #given: { readonly nodeName: string; readonly devices: readonly GivenDevice[] } = {
    nodeName: '',
    devices: [],
  };
  /** By what the spec says of them. */
  readonly #plugged = new Map<string, DeviceAnnouncement['devices'][number]>();
  /** By their names. */
  #folders = new Map<string, HostFolder>();
  #nextId = 1;
  /** What the host is doing for a device, and since when. */
  readonly #calls = new Map<number, { call: number; sinceMs: number }>();
  /** By path: whether a call to the host is still outstanding. */
  readonly #hanging = new Map<string, () => boolean>();
  readonly #watch: NodeJS.Timeout;
  readonly #message = new Message();

  constructor(host: DriverHost) {
    this.#host = host;
    this.#ipc = host.ipc;
    this.#failures = new FailureRate(host.failuresMost, FAILURES_WITHIN_MS);
    this.#begin();
    this.#watch = setInterval(() => this.#checkForHangs(), host.patienceMs / CHECKS_PER_TIMEOUT).unref();
    this.#ipc.bind(
      SYSTASK(this.#ipc.index),
      'server',
      {
        onMessage: (_self, message, data) => {
          if (host.others(message, data) || message.source !== VFS) return;
          if (message.type === FOLDER_LIST || message.type === FOLDER_READ) {
            void this.#serveFolderRequest(message.type, message.words[REQUEST]!, data);
            return;
          }
          try {
            const request = readRequest(message);
            const backEnd = this.#disks.has(request.device) ? this.#disks : this.#files.backEnd;
            backEnd.request(request, data);
          } catch (error) {
            this.#beginAnew(error);
          }
        },
      },
      PRIVILEGES,
    );
  }

  get record(): DriverRecord {
    return { restarts: this.#restarts, lastFailure: this.#lastFailure };
  }

  readonly #reply = (response: DeviceReply, data: Uint8Array): void => {
    const { status, readAt, writeAt } = response;
    if (!(readAt >= 0 && writeAt >= 0))
      throw new Error(`it returned an invalid reply: ${readAt}, ${writeAt}`);
    if (status !== OK && !(status < OK && statusName(status) !== String(status)))
      throw new Error(`it returned an invalid reply: ${status}`);
    putReply(this.#message, response);
    // Nothing is sent to a lost primary: it asks again when it is back.
    this.#ipc.post(SYSTASK(this.#ipc.index), VFS, this.#message, data);
  };

  /** What is asked of a folder. */
  async #serveFolderRequest(kind: number, request: number, data: Uint8Array): Promise<void> {
    let status = EINVAL;
    let response: Uint8Array = Buffer.alloc(0);
    try {
      const wanted = parseAs(FolderRequest, data);
      const folder = this.#folders.get(wanted?.folder ?? '');
      if (wanted !== undefined && folder === undefined) status = ENODEV;
      if (wanted !== undefined && folder !== undefined) {
        response =
          kind === FOLDER_READ
            ? await folder.read(wanted)
            : Buffer.from(JSON.stringify(await folder.list(wanted)));
        status = OK;
      }
    } catch (error) {
      status = folderStatus(error);
    }
    putFolderReply(this.#message, request, status);
    this.#ipc.post(SYSTASK(this.#ipc.index), VFS, this.#message, response);
  }

  /** A driver whose state is damaged must not open another file of the host, nor fail at it forever: it crashes instead. */
  readonly #vet = (path: string, diskBytes?: number): string => {
    if (this.#given.devices.some((device) => device.path === path && device.diskBytes === diskBytes))
      return path;
    throw new Error('it tried to open a device that is not attached to the DRVM');
  };

  #begin(): void {
    const files = new DeviceFiles(this.#reply, this.#vet, (error) => {
      // What the host still did for former drivers fails for nobody.
      if (files === this.#files) this.#beginAnew(error);
    });
    this.#files = files;
    this.#disks = new DiskBackEnd({
      open: (path, sizeBytes) => openHostDisk(this.#vet(path, sizeBytes), sizeBytes),
      reply: this.#reply,
      failed: (error) => this.#reportFailure('a disk', 'failed, and the caller got EIO', error),
      renew: (device) => {
        for (const [given, { id }] of this.#plugged) if (id === device) this.#plugged.delete(given);
        this.#unplug(device);
        this.setDevices(this.#given.nodeName, this.#given.devices);
      },
    });
  }

  #reportFailure(who: string, what: string, error: unknown): void {
    const { nodeName } = this.#given;
    console.error(`${who} of ${nodeName} ${what}:`, error);
    this.#lastFailure = reasonOf(error);
    this.#host.report(`${who} of ${nodeName} ${what}: ${this.#lastFailure}`);
  }

  #beginAnew(error: unknown): void {
    this.#renewals++;
    this.#restarts++;
    const isHopeless = !this.#failures.admits();
    const what = isHopeless
      ? "fail too often: its devices are unavailable until the DRVM's attached devices change"
      : 'were restarted';
    this.#reportFailure('the drivers', what, error);
    try {
      this.#unplugAll();
    } catch (error) {
      console.error('not all devices could be closed; they stay open until this container exits:', error);
      this.#plugged.clear();
    }
    this.#begin();
    const { nodeName, devices } = this.#given;
    this.setDevices(nodeName, isHopeless ? [] : devices);
  }

  #checkForHangs(): void {
    const now = performance.now();
    for (const [given, { id, name }] of this.#plugged) {
      const call = this.#disks.has(id) ? this.#disks.underWay(id) : this.#files.backEnd.underWay(id);
      const known = this.#calls.get(id);
      if (call === 0) this.#calls.delete(id);
      else if (known?.call !== call) this.#calls.set(id, { call, sinceMs: now });
      else if (now - known.sinceMs >= this.#host.patienceMs) this.#giveUp(given, id, name);
    }
    const isBack = [...this.#hanging].filter(([path, isBusy]) => !isBusy() && this.#hanging.delete(path));
    if (isBack.length > 0) this.setDevices(this.#given.nodeName, this.#given.devices);
  }

  #giveUp(given: string, id: number, name: string): void {
    const { nodeName, devices } = this.#given;
    const device = devices.find((each) => name === `${nodeName}/${each.name}`);
    this.#hanging.set(device?.path ?? '', this.#unplug(id));
    this.#plugged.delete(given);
    this.#calls.delete(id);
    this.#restarts++;
    const seconds = this.#host.patienceMs / 1000;
    const why = new Error(`it has not responded for ${seconds} s`);
    this.#reportFailure(`the device ${device?.name}`, 'hangs, and is unavailable until it responds', why);
    this.announce();
  }

  /** These are what the DRVM has of this node from now on, and no others. */
  setDevices(nodeName: string, devices: readonly GivenDevice[]): void {
    this.#given = { nodeName, devices };
    const folders = devices.filter(({ isFolder }) => isFolder);
    this.#folders = new Map(folders.map(({ name, path }) => [`${nodeName}/${name}`, new HostFolder(path)]));
    const wanted = new Map(
      devices.flatMap((device) => {
        const { key, name, path, diskBytes, isFolder } = device;
        if (isFolder || this.#hanging.has(path)) return [];
        return [[JSON.stringify([key, name, path, diskBytes]), device] as const];
      }),
    );
    for (const [given, { id }] of this.#plugged) {
      if (wanted.has(given)) continue;
      this.#plugged.delete(given);
      this.#unplug(id);
    }
    for (const [given, { name, path, diskBytes }] of wanted) {
      if (this.#plugged.has(given)) continue;
      const id = this.#nextId++;
      if (diskBytes === undefined) this.#files.backEnd.plug(id, path);
      else this.#disks.plug(id, path, diskBytes);
      this.#plugged.set(given, { id, name: `${nodeName}/${name}`, diskBytes });
    }
    this.announce();
  }

  /** Announces the devices to the primary. Call it whenever the primary changes or reconnects. */
  announce(): void {
    const announcement: DeviceAnnouncement = {
      life: this.#renewals === 0 ? this.#host.life : `${this.#host.life}:${this.#renewals}`,
      devices: [...this.#plugged.values()],
    };
    this.#message.clear();
    this.#message.type = DEV_ANNOUNCE;
    this.#ipc.post(SYSTASK(this.#ipc.index), VFS, this.#message, Buffer.from(JSON.stringify(announcement)));
    this.#message.clear();
    this.#message.type = FOLDER_ANNOUNCE;
    const names = Buffer.from(JSON.stringify([...this.#folders.keys()]));
    this.#ipc.post(SYSTASK(this.#ipc.index), VFS, this.#message, names);
  }

  close(): void {
    clearInterval(this.#watch);
    this.#unplugAll();
  }

  #unplugAll(): void {
    for (const { id } of this.#plugged.values()) this.#unplug(id);
    this.#plugged.clear();
  }

  /** @returns whether the host is still doing something for it */
  #unplug(id: number): () => boolean {
    if (this.#disks.has(id)) {
      let isBusy = true;
      this.#disks
        .unplug(id)
        .catch((error: unknown) => console.error('a disk could not be closed:', error))
        .finally(() => {
          isBusy = false;
        });
      return () => isBusy;
    }
    const files = this.#files;
    files.backEnd.unplug(id);
    return () => files.isBusy(id);
  }
}

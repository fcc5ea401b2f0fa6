/** One guest as the primary knows it: its record, and the connections to its QEMU. */

import type { Duplex } from 'node:stream';
import { DrvsError, type GuestRow, guestName, type Localizable, msg } from '@drvs/contracts';
import { Deadline, poll } from '@drvs/drvmm-core/async';
import { type EndReason } from '../../processes/ending.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { GuestAgent } from '../agent/guest-agent.js';
import type { Qmp } from '../qemu/qmp.js';
import type { GuestRecord, Instance } from '../record.js';
import type { Lan } from './lan.js';
import { RelayedConnections } from './relayed-connections.js';
import { SerialConsole } from './serial-console.js';
import type { Slices } from './slices.js';

/** An agent that is silent for longer is no longer waited for. */
const AGENT_WAIT_MS = 90_000;
/** A record of 0.3.0 does not say whether there is an agent, so a new primary gives one this long. */
const ADOPTION_MS = 10_000;
export const EMULATED_BOOT_MS = 240_000;
/** Guests are the places of tasks, with indexes above those of slices. */
const FIRST_INDEX = 2_000;

export interface Shutdown {
  /** Why the guest's tasks end. */
  readonly reason: EndReason;
  readonly seconds: number;
  /** Runs from the first press of the power button. */
  deadline: Deadline | null;
}

interface GuestDeps extends Parts<'table' | 'links' | 'nodes' | 'tasks' | 'spec'> {
  readonly slices: Slices;
  readonly lan: Lan | null;
  /** Asks for a reconciliation. */
  wake(): void;
  /** Has the next reconciliation store the records. */
  storeLater(): void;
}

export class Guest {
  readonly name: string;
  readonly index: number;
  readonly agent: GuestAgent;
  readonly serial: SerialConsole;
  readonly relayed = new RelayedConnections();
  /** Why it does not run. */
  problem: Localizable | null = null;
  /** The process of it that is moving. */
  moving: string | null = null;
  shutdown: Shutdown | null = null;
  /** Says that the last shutdown ended in a power cut. */
  warning: Localizable | undefined;
  /** It has user data, and nothing that reads them. */
  lacksCloudInit = false;
  pagingBytesPerSecond = 0;
  #qmp: Qmp | null = null;
  #lan: Duplex | null = null;
  #identity: number | null = null;
  readonly #adoption = new Deadline(ADOPTION_MS);
  #agentDeadline = new Deadline(AGENT_WAIT_MS);

  constructor(
    readonly record: GuestRecord,
    private readonly deps: GuestDeps,
  ) {
    this.name = guestName(record.number);
    this.index = FIRST_INDEX + record.number;
    this.serial = new SerialConsole(record);
    this.agent = new GuestAgent(this.name, {
      up: (identity) => this.#agentUp(identity),
      down: () => this.expectAgent(),
      link: (message) => deps.links.receive(this.index, message),
    });
  }

  /** @throws DrvsError if it is off */
  get instance(): Instance {
    if (this.record.instance) return this.record.instance;
    throw this.notRunning();
  }

  notRunning(): DrvsError {
    return new DrvsError('StateConflict', msg`${this.name} is not running`, {
      hint: '`drvs guest list` shows why, and `drvs guest restart` starts it.',
    });
  }

  get qmp(): Qmp {
    if (this.#qmp?.isClosed !== false)
      this.#qmp = this.deps.slices.openQmp(this.instance.qemu, (event) => this.onEvent(event));
    return this.#qmp;
  }

  get tasks(): Task[] {
    return this.deps.table.alive().filter(({ index }) => index === this.index);
  }

  /** An imported guest counts as one without an agent until an agent responds. */
  get hasAgent(): boolean {
    return this.record.hasAgent ?? !this.deps.spec().linux?.image;
  }

  /** It has run long enough for an agent to have responded. */
  get hasBooted(): boolean {
    const { instance } = this.record;
    return (
      !!instance &&
      Date.now() - instance.startedAt > (instance.accelerator === 'tcg' ? EMULATED_BOOT_MS : AGENT_WAIT_MS)
    );
  }

  /** No agent has responded since its boot, or since this primary's start. */
  get hasLostAgent(): boolean {
    return this.#identity === null && this.#agentDeadline.hasPassed;
  }

  get isUsable(): boolean {
    return (
      !this.shutdown && this.agent.isUp && this.deps.nodes.usable().some(({ index }) => index === this.index)
    );
  }

  get state(): GuestRow['state'] {
    const { instance, isPoweredOff } = this.record;
    if (!instance && (isPoweredOff || this.problem !== null)) return 'off';
    if (instance && !this.deps.slices.peers.isUp(instance.qemu.index)) return 'unreachable';
    if (instance && (this.shutdown || this.record.isRestarting)) return 'stopping';
    if (this.moving === instance?.qemu.name) return 'migrating';
    if (this.problem !== null) return 'paused';
    if (this.isUsable || (instance && !this.hasAgent)) return 'running';
    if (this.#agentDeadline.hasPassed) return 'unreachable';
    return this.#identity === null ? 'booting' : 'running';
  }

  expectAgent(): void {
    const isSlowBoot = this.#identity === null && this.record.instance?.accelerator === 'tcg';
    this.#agentDeadline = new Deadline(isSlowBoot ? EMULATED_BOOT_MS : AGENT_WAIT_MS);
  }

  /** @throws DrvsError if that takes long, or cannot be expected */
  async untilUsable(signal: AbortSignal): Promise<void> {
    const isSettled = (): boolean =>
      this.isUsable ||
      this.state === 'off' ||
      this.state === 'unreachable' ||
      (!this.hasAgent && this.hasBooted && this.#adoption.hasPassed);
    await poll(isSettled, { timeoutMs: EMULATED_BOOT_MS, intervalMs: 20, signal });
    if (this.instance && !this.isUsable) throw this.notUsable();
  }

  notUsable(): DrvsError {
    if (this.hasAgent) return this.agent.notResponding();
    return new DrvsError(
      'StateConflict',
      msg`${this.name} has no agent, which commands, files and SSH through DRVS need`,
      {
        hint: 'Use its screen in the portal, or its own SSH server through `drvs port-forward`. With cloud-init installed, it gets the agent at its next boot.',
      },
    );
  }

  /** Opens the connections that are missing. @param qmp that of a new process, whose agent is greeted only after its pause */
  connect(qmp?: Qmp): void {
    const { slices, lan } = this.deps;
    const { index, name } = this.instance.qemu;
    const open = (kind: string): Duplex => slices.open(index, `${name}.${kind}`);
    if (qmp) this.disconnect();
    this.#qmp ??= qmp ?? null;
    if (!this.serial.isAttached) this.serial.attach(open('serial'));
    if (!qmp && !this.agent.isAttached) this.agent.attach(open('agent'));
    if (lan && this.#lan?.destroyed !== false) this.#lan = lan.attach(open('lan'));
  }

  disconnect(): void {
    this.#qmp?.close();
    this.#qmp = null;
    this.#lan?.destroy();
    this.serial.attach(null);
    this.agent.detach();
  }

  /** Its kernel or its agent is gone, and its tasks with it. */
  loseTasks(reason: EndReason): void {
    const { tasks, nodes } = this.deps;
    this.#identity = null;
    this.expectAgent();
    this.agent.abandon();
    nodes.left(this.index);
    for (const task of this.tasks) tasks.lose(task, reason);
  }

  onEvent(event: string): void {
    if (event === 'RESET' && this.#identity !== null) {
      this.agent.detach();
      this.loseTasks(`${this.name} has rebooted`);
    }
    if (event === 'SHUTDOWN') this.deps.wake();
  }

  #agentUp(identity: number): void {
    if (identity === this.#identity) return;
    if (this.#identity !== null) this.loseTasks(`the agent in ${this.name} has restarted`);
    this.#identity = identity;
    if (!this.record.hasAgent) this.deps.storeLater();
    this.record.hasAgent = true;
    void this.deps.nodes.join(this.index);
    this.lacksCloudInit = false;
    if (!this.record.instance?.hardware?.hasUserData) return;
    this.agent.runScript('command -v cloud-init >/dev/null').catch((error: unknown) => {
      this.lacksCloudInit = !(error instanceof DrvsError);
    });
  }
}

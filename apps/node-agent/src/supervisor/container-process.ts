import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ContainerSpec,
  DrvsError,
  type Localizable,
  messageOf,
  msg,
  reviveMessage,
  type SuspendParams,
  SuspendResult,
} from '@drvs/contracts';
import { Deadline, poll } from '@drvs/drvmm-core/async';
import { bootId, isAlive, type ProcessIdentity, signal } from '@drvs/dvos/host';
import { installedVersion } from '../version.js';
import type { Confinement } from './confinement.js';
import { ContainerLink, type ContainerStatus } from './container-link.js';
import { logTail, rotateLog } from './container-log.js';
import { API_HOST_VARIABLE } from './drvm-folder.js';
import type { DrvmStore, Place, Runtime } from './drvm-store.js';
import { findContainers } from './find-containers.js';
import { containerCommand } from './launch.js';
import type { SupervisorSettings } from './settings.js';

/** A container with the smallest share of CPU needs many seconds to load its code. */
const START_TIMEOUT_MS = 100_000;
export const POLL_MS = 20;
const POLL_SLOW_MS = 250;
/** After its grace a container gets this long to write its files and exit. */
export const FLUSH_MS = 5_000;
const KILLED_WITHIN_MS = 10_000;
const EXIT_EVENT_MS = 500;
const REAPED_WITHIN_MS = 500;

/** A process that runs a container. */
export interface Running extends Omit<Runtime, 'boot'> {
  link: ContainerLink | null;
  status: ContainerStatus | null;
  /** The spec that the process has. */
  applied: ContainerSpec | null;
  /** Set while it is a child of this very agent. */
  exit: Exit | null;
}

interface Exit {
  /** Why the child has ended, once it has. */
  reason: Localizable | null;
}

/** Launches, adopts and ends the host process of one container. When to do so is the supervisor's decision. */
export class ContainerProcess {
  constructor(
    private readonly store: DrvmStore,
    private readonly settings: SupervisorSettings,
    private readonly confinement: Confinement,
    /** The latest one, which may change during a launch. */
    private readonly spec: () => ContainerSpec,
  ) {}

  /** The process that was last started since the host's boot, by any agent. It may have exited. */
  recorded(): Running | null {
    const runtime = this.store.exists ? this.store.runtime(bootId()) : null;
    if (runtime === null) return null;
    return { ...runtime, link: null, status: null, applied: null, exit: null };
  }

  /** A container that an earlier agent started and that still runs, or null. */
  async adopt(aborted: AbortSignal): Promise<Running | null> {
    const running = this.recorded();
    if (!running || !this.store.place() || !isAlive(running.process)) return null;
    try {
      await this.confinement.slice()?.adopt(this.spec());
      await this.#connect(running, aborted);
      this.settings.log.info(
        { drvm: this.store.drvmId, pid: running.process.pid },
        'reattached to running container',
      );
      return running;
    } catch (error) {
      if (aborted.aborted) throw error;
      this.settings.log.warn({ drvm: this.store.drvmId, err: error }, 'cannot reattach to running container');
      running.link?.peer.close();
      await this.kill(running);
      return null;
    }
  }

  async launch(aborted: AbortSignal): Promise<Running> {
    const { settings, store } = this;
    const spec = this.spec();
    const place = store.place() as Place;
    const uid = this.confinement.uid(place);
    await this.killStrays();
    store.clearRuntime();
    store.handTo(uid);
    await this.confinement.slice()?.reset(spec);
    const group = this.confinement.processGroup();
    group?.create();
    this.confinement.limit(spec);
    // A small share of CPU would make the start take many times as long. No guest runs yet.
    this.confinement.group()?.clearCpu();
    rotateLog(store.folder.log);
    const [file, ...args] = containerCommand({
      privileges: settings.privileges,
      group,
      uid,
      spec,
      main: settings.containerMain,
      folder: store.folder.root,
      host: place.host,
      port: place.port,
    });
    const memoryKills = group?.usage().memoryKills ?? 0;
    await settings.ports.release(place.port);
    aborted.throwIfAborted();
    const log = openSync(store.folder.log, 'a', 0o600);
    let child: ChildProcess;
    try {
      child = spawn(file as string, args, {
        cwd: '/',
        detached: true,
        stdio: ['ignore', log, log],
        env: {
          PATH: process.env.PATH,
          LANG: 'C.UTF-8',
          NODE_ENV: 'production',
          [API_HOST_VARIABLE]: settings.apiHost,
        },
      });
    } finally {
      closeSync(log);
    }
    child.unref();
    const exit: Exit = { reason: null };
    child.once('error', (error) => {
      exit.reason = error.message;
    });
    child.once('exit', (code, signalName) => {
      exit.reason = this.#explainExit(code, signalName, memoryKills);
    });
    try {
      const running = await this.#identify(child, spec, aborted, exit);
      this.writeRuntime(running);
      await this.#connect(running, aborted);
      settings.log.info({ drvm: this.store.drvmId, pid: running.process.pid }, 'container started');
      return running;
    } catch (error) {
      // Aborted while starting (stop, or the agent goes): the process must not be left half started.
      await this.killStrays();
      throw error;
    }
  }

  /** Waits until the shell has become the container (inside its namespaces) and learns who it is. */
  async #identify(
    child: ChildProcess,
    spec: ContainerSpec,
    aborted: AbortSignal,
    exit: Exit,
  ): Promise<Running> {
    const isWrapped = this.settings.privileges.unshare.includes('--fork');
    const deadline = new Deadline(START_TIMEOUT_MS);
    for (;;) {
      aborted.throwIfAborted();
      if (exit.reason !== null) throw notUp(exit.reason);
      const found = findContainers(this.store.folder.root);
      const wrapper = found.find(({ pid, role }) => role === 'wrapper' && pid === child.pid) ?? null;
      const inner = found.find(
        ({ pid, role }) => role === 'container' && (isWrapped ? wrapper : pid === child.pid),
      );
      if (inner) {
        return {
          process: { pid: inner.pid, startTicks: inner.startTicks },
          wrapper: wrapper && { pid: wrapper.pid, startTicks: wrapper.startTicks },
          uid: this.confinement.uid(this.store.place() as Place),
          isolation: this.confinement.describe(spec, this.store.place() as Place),
          version: installedVersion(),
          startedAt: new Date().toISOString(),
          link: null,
          status: null,
          // Its devices and CPUs are handed to it when it is up.
          applied: spec.devices?.length || spec.tuning?.cpus ? null : spec,
          exit,
        };
      }
      if (deadline.hasPassed) throw new Error(`no process after ${START_TIMEOUT_MS} ms`);
      await sleep(POLL_MS);
    }
  }

  /** Opens the control socket and waits until the container says that it is up. */
  async #connect(running: Running, aborted: AbortSignal): Promise<void> {
    const deadline = new Deadline(START_TIMEOUT_MS);
    let reason: Localizable = 'it has not opened its control socket';
    let pauseMs = POLL_MS;
    while (!deadline.hasPassed) {
      aborted.throwIfAborted();
      if (!isAlive(running.process)) throw notUp(await this.explainDeath(running, 0));
      try {
        if (!running.link || running.link.peer.isClosed) {
          running.link = await this.openLink(running);
        }
        running.status = await running.link.status();
        if (running.status.state !== 'starting') {
          const group = this.confinement.group();
          group?.create();
          group?.set({ cpuMilli: this.spec().limits.cpuMilli });
          return;
        }
        reason = msg`it is still starting: ${reviveMessage(running.status.detail, running.status.detailText)}`;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') reason = messageOf(error);
      }
      await sleep(pauseMs);
      pauseMs = Math.min(POLL_SLOW_MS, pauseMs * 1.5);
    }
    throw notUp(msg`it was not up after ${START_TIMEOUT_MS / 1_000} s: ${reason}`);
  }

  async suspend(running: Running, params: SuspendParams): Promise<SuspendResult> {
    running.link ??= (await this.#serveSlice(running)) ?? (await this.openLink(running));
    // One that hangs is not waited for as long as a large image may take.
    await running.link.status();
    const timeoutMs = params.timeoutMs + FLUSH_MS;
    return SuspendResult.parse(
      (await running.link.peer.call('system.suspend', params, { timeoutMs })).result,
    );
  }

  /** Asks it to stop, then signals it, then kills it. `onStatus` gets its last counters. */
  async terminate(
    running: Running,
    graceMs: number,
    onStatus: (status: ContainerStatus) => void,
    isAlone = false,
  ): Promise<void> {
    const { process: identity } = running;
    if (isAlive(identity) && graceMs > 0) {
      const limitMs = graceMs + this.confinement.shutdownMs() + FLUSH_MS;
      running.link ??= await this.#serveSlice(running);
      const { link } = running;
      const asked = link !== null && !link.peer.isClosed;
      if (asked) {
        // Before it stops it says what it has counted. One that hangs is not waited for twice.
        const counted = link.status().then(onStatus, () => undefined);
        const stopped = link.peer
          .call('container.stop', { graceMs, isAlone }, { timeoutMs: limitMs })
          .catch((error) => {
            this.settings.log.warn({ drvm: this.store.drvmId, err: error }, 'container.stop failed');
            signal(identity, 'SIGTERM');
          });
        await Promise.all([counted, stopped]);
      } else signal(identity, 'SIGTERM');
      await untilGone(identity, asked ? FLUSH_MS : limitMs);
    }
    running.link?.peer.close('stopped');
    await this.kill(running);
  }

  /** A container that was not adopted still needs its driver's services to remove its guests, and would wait for one. */
  async #serveSlice(running: Running): Promise<ContainerLink | null> {
    const slice = this.confinement.slice();
    if (slice === null) return null;
    try {
      await slice.adopt(this.spec());
      return await this.openLink(running);
    } catch (error) {
      this.settings.log.warn(
        { drvm: this.store.drvmId, err: error },
        'cannot reach the container to stop it',
      );
      return null;
    }
  }

  async kill(running: Running): Promise<void> {
    signal(running.process, 'SIGKILL');
    if (!(await untilGone(running.process, KILLED_WITHIN_MS))) {
      throw new DrvsError(
        'Internal',
        `process ${running.process.pid} of DRVM ${this.store.drvmId} cannot be killed`,
        {
          hint: "It is blocked in the host's kernel, perhaps on an unresponsive disk. Check the host.",
        },
      );
    }
  }

  /** Ends every process of this folder. A wrapper ends by itself when it has reaped what it wraps. */
  async killStrays(): Promise<void> {
    for (let round = 0; round < KILLED_WITHIN_MS / POLL_MS; round++) {
      const found = findContainers(this.store.folder.root);
      if (found.length === 0) return;
      for (const stray of found) {
        if (stray.role !== 'wrapper' || round * POLL_MS >= REAPED_WITHIN_MS) signal(stray, 'SIGKILL');
      }
      await sleep(POLL_MS);
    }
    throw new Error('a process from an earlier start cannot be killed');
  }

  writeRuntime({ process, wrapper, uid, isolation, version, startedAt }: Running): void {
    this.store.setRuntime({ boot: bootId(), process, wrapper, uid, isolation, version, startedAt });
  }

  async explainDeath(running: Running, memoryKills: number): Promise<Localizable> {
    // A child's exit event, which says more, is on its way.
    await poll(() => running.exit?.reason !== null, { timeoutMs: EXIT_EVENT_MS, intervalMs: POLL_MS });
    if (running.exit?.reason) return running.exit.reason;
    if (this.#wasKilledForMemory(memoryKills)) return this.#memoryText();
    return msg`the container exited${logTail(this.store.folder.log)}`;
  }

  #explainExit(code: number | null, signalName: NodeJS.Signals | null, memoryKills: number): Localizable {
    if (this.#wasKilledForMemory(memoryKills)) return this.#memoryText();
    const how = code === null ? msg`terminated by ${signalName}` : msg`exit ${code}`;
    return msg`the container exited (${how})${logTail(this.store.folder.log)}`;
  }

  #wasKilledForMemory(before: number): boolean {
    return (this.confinement.processGroup()?.usage().memoryKills ?? 0) > before;
  }

  #memoryText(): Localizable {
    return msg`the kernel killed it for exceeding its ${this.spec().limits.memoryMiB} MiB of memory`;
  }

  openLink({ uid }: Running): Promise<ContainerLink> {
    const services = this.confinement.slice()?.services;
    return ContainerLink.open(
      this.store.folder.socket,
      this.store.drvmId,
      uid,
      this.settings.hooks,
      services,
    );
  }
}

const notUp = (reason: Localizable): DrvsError => new DrvsError('ContainerUnreachable', reason);

const untilGone = (identity: ProcessIdentity, timeoutMs: number): Promise<boolean | undefined> =>
  poll(() => !isAlive(identity), { timeoutMs, intervalMs: POLL_MS });

/**
 * Keeps the parts of a stack running: starts them in their order, restarts those that die, records their health in
 * run.json, and ends them in the opposite order.
 *
 * Parts are processes of their own sessions, watched by pid and start time, not by being children: a supervisor that
 * is killed leaves them running, and the next one takes them up as they are.
 */

import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { DataFolder } from './data-folder.js';
import { type LocalNodes, readSwitchedOff, writeSwitchedOff } from './local-power.js';
import { rotate, sizeOf, spawnLogged, tail } from './log-file.js';
import { longestGuestStopMs, runningContainersOf } from './node-containers.js';
import { AFTER_STOP_MS, type Part } from './parts.js';
import { endProcess, identify, isAlive, type ProcessIdentity, signalProcess } from './process-identity.js';
import { liveProcessOf, type PartStatus, type RunFile, removeRunFile, writeRunFile } from './run-file.js';

const WATCH_MS = 200;
const HEALTH_MS = 2_000;
/** While it starts, so that the start does not wait for the clock. */
const HEALTH_STARTING_MS = 400;
/** A part that was healthy may miss this many health checks (a machine under load) before it is called unhealthy. */
const MAX_MISSED_CHECKS = 3;
const FIRST_PAUSE_MS = 500;
const MAX_PAUSE_MS = 30_000;
/** After running this long its next death is a new one, not one more of a row. */
const STEADY_MS = 60_000;
/** A part that dies this often before it was ever healthy will not come up: the start is given up. */
const START_ATTEMPTS = 3;
const ROTATE_MS = 30_000;

/** How long to wait before the n-th restart in a row (1, 2, …). */
export const pauseBefore = (failures: number): number =>
  Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** Math.min(16, failures - 1));

class Keeper {
  readonly status: PartStatus;
  isStopping = false;
  everHealthy = false;
  /** Switched off by the management system: it is neither kept running nor missed. */
  isOff = false;
  #wake: (() => void) | null = null;

  constructor(
    readonly part: Part,
    readonly folder: DataFolder,
    readonly adopted: ProcessIdentity | null,
    readonly onChange: () => void,
    readonly report: (text: string) => void,
  ) {
    this.status = {
      name: part.name,
      state: 'waiting',
      process: adopted,
      detail: waitsFor(part),
      restarts: 0,
    };
  }

  async run(isReady: (name: string) => boolean): Promise<void> {
    let { adopted } = this;
    for (let failures = 0; !this.isStopping;) {
      if (this.isOff) {
        // An agent that a supervisor before this one was just ending.
        await stopPart(this.part, adopted ?? this.status.process, this.folder, this.report);
        adopted = null;
        failures = 0;
        // It has had its start: from here on it is kept trying, as one that was healthy is.
        this.everHealthy = true;
        this.#set('off', 'switched off', null);
        while (this.isOff && !this.isStopping) await this.#pause(WATCH_MS);
        continue;
      }
      if (!adopted) {
        this.#set('waiting', waitsFor(this.part), null);
        while (!this.part.after.every(isReady) && !this.#isToEnd) await this.#pause(WATCH_MS);
        if (this.#isToEnd) continue;
      }
      const startedAt = performance.now();
      const logFrom = sizeOf(this.folder.logOf(this.part.name));
      const exit = await this.#once(adopted);
      adopted = null;
      if (this.#isToEnd) continue;
      failures = this.everHealthy && performance.now() - startedAt > STEADY_MS ? 1 : failures + 1;
      const last = tail(this.folder.logOf(this.part.name), 5, logFrom);
      this.report(`${this.part.name} ${exit}`);
      if (!this.everHealthy && failures >= START_ATTEMPTS) {
        this.#set('failed', `${exit}${last ? `; the end of its log: ${last}` : ''}`, null);
        return;
      }
      this.status.restarts++;
      const pause = pauseBefore(failures);
      this.#set('restarting', `${exit}; restarting in ${(pause / 1000).toFixed(1)} s`, null);
      await this.#pause(pause);
    }
  }

  /** One life of the process. @returns how it ended */
  async #once(adopted: ProcessIdentity | null): Promise<string> {
    let ended: string | null = null;
    let identity = adopted ?? this.part.find?.() ?? null;
    const isChild = identity === null;
    if (identity) this.report(`${this.part.name} is already running (pid ${identity.pid}): adopted`);
    else {
      this.#set('starting', 'it is starting', null);
      let launch: Awaited<ReturnType<Part['launch']>>;
      try {
        launch = await this.part.launch();
      } catch (error) {
        return `could not be started: ${(error as Error).message}`;
      }
      if (this.#isToEnd) return 'was not started';
      const child = spawnLogged(this.folder.logOf(this.part.name), { ...launch, detached: true });
      child.on('error', (error) => {
        ended = `could not be started: ${error.message}`;
      });
      child.on('exit', (code, signal) => {
        ended = signal ? `was terminated by ${signal}` : `exited with code ${code}`;
        if (this.status.process?.pid === child.pid) this.#wake?.();
      });
      child.unref();
      identity = child.pid === undefined ? null : identify(child.pid);
      // The events come when the loop turns.
      if (identity === null) await sleep(20);
    }
    if (identity === null) return ended ?? 'exited immediately';
    this.#set('starting', 'it is starting', identity);
    await this.#watch(identity, isChild);
    await sleep(20);
    return ended ?? 'is gone';
  }

  /** @param isChild the exit of a child ends the pause, while an adopted process must be polled */
  async #watch(identity: ProcessIdentity, isChild: boolean): Promise<void> {
    let missed = 0;
    let isHealthy = false;
    let nextHealthAt = 0;
    while (isAlive(identity) && !this.#isToEnd) {
      if (performance.now() >= nextHealthAt) {
        const health = await this.part
          .health()
          .catch((error: Error) => ({ isHealthy: false, detail: error.message }));
        if (this.#isToEnd || !isAlive(identity)) return;
        if (health.isHealthy) {
          missed = 0;
          if (!isHealthy) this.report(`${this.part.name} is healthy (pid ${identity.pid})`);
          isHealthy = true;
          this.everHealthy = true;
          this.#set('healthy', health.detail, identity);
        } else if (!isHealthy) this.#set('starting', health.detail, identity);
        else if (++missed >= MAX_MISSED_CHECKS) this.#set('unhealthy', health.detail, identity);
        const now = performance.now();
        // Healthy parts are checked at the same moments, so the agents share one request to the API.
        nextHealthAt = now + (isHealthy && missed === 0 ? HEALTH_MS - (now % HEALTH_MS) : HEALTH_STARTING_MS);
      }
      await this.#pause(isChild ? Math.max(1, nextHealthAt - performance.now()) : WATCH_MS);
    }
  }

  get #isToEnd(): boolean {
    return this.isStopping || this.isOff;
  }

  /** Returns when its process, and what it left, is gone; or when it is no longer held off. */
  async switch(power: 'on' | 'off' | 'cut'): Promise<void> {
    if (this.status.state === 'failed') {
      throw new Error(
        `${this.part.name} could not be started and will not be retried: ${this.status.detail}; restart the stack`,
      );
    }
    this.isOff = power !== 'on';
    if (power === 'cut') {
      for (const each of [this.status.process, ...runningContainersOf(this.folder.node(this.part.name))])
        if (each) signalProcess(each, 'SIGKILL');
    }
    this.#wake?.();
    if (!this.isOff) return;
    while (this.status.state !== 'off' && this.isOff && !this.isStopping) await sleep(WATCH_MS);
  }

  /** Ends the process and what it leaves; nothing restarts it from now on. */
  async stop(): Promise<void> {
    this.isStopping = true;
    this.#wake?.();
    await stopPart(this.part, this.status.process, this.folder, this.report);
    this.#set('stopped', 'stopped', null);
  }

  #set(state: PartStatus['state'], detail: string, process: ProcessIdentity | null): void {
    const { status } = this;
    const isSame = status.state === state && status.detail === detail && status.process?.pid === process?.pid;
    Object.assign(status, { state, detail, process });
    if (!isSame) this.onChange();
  }

  async #pause(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    this.#wake = null;
  }
}

const waitsFor = (part: Part): string =>
  part.after.length > 0 ? `waiting for ${part.after.join(', ')}` : '';

/** Ends one part, whoever started it. */
export async function stopPart(
  part: Part,
  recorded: ProcessIdentity | null,
  folder: DataFolder,
  report: (text: string) => void,
): Promise<void> {
  const identity = recorded && isAlive(recorded) ? recorded : (part.find?.() ?? null);
  if (identity) {
    const how = await endProcess(identity, part.stopSignal, part.stopGraceMs);
    report(
      `${part.name} ${how === 'killed' ? `did not stop within ${part.stopGraceMs} ms and was killed` : 'stopped'}`,
    );
  }
  const launch = part.afterStop?.();
  if (!launch) return;
  const child = spawnLogged(folder.logOf(part.name), launch);
  using _ = setTimeout(
    () => child.kill('SIGKILL'),
    AFTER_STOP_MS + longestGuestStopMs(folder.node(part.name)),
  );
  const [code] = await once(child, 'exit').catch(() => [null]);
  if (code !== 0) report(`the containers of ${part.name} were not all stopped (exit ${code}): see its log`);
}

/** Agents first (with their containers), side by side; then one after another what others need. */
export function stopOrder(parts: readonly Part[]): Part[][] {
  const first = parts.filter(({ after }) => after.includes('api'));
  const rest = ['gateway', 'api', 'portal', 'postgres'].flatMap((name) =>
    parts.filter((part) => part.name === name),
  );
  return [first, ...rest.map((part) => [part])];
}

export class Supervisor implements LocalNodes {
  readonly #keepers: Keeper[];
  #state: RunFile['state'] = 'starting';
  #reason = '';
  readonly #writes = new SerialQueue();
  #isDirty = false;
  #isStopping = false;

  constructor(
    readonly folder: DataFolder,
    readonly parts: readonly Part[],
    readonly url: string,
    readonly identity: ProcessIdentity,
    before: RunFile | null,
    readonly report: (text: string) => void,
  ) {
    this.#keepers = parts.map(
      (part) => new Keeper(part, folder, liveProcessOf(before, part.name), () => this.#changed(), report),
    );
    const off = readSwitchedOff(folder);
    for (const keeper of this.#nodeKeepers()) keeper.isOff = off.has(keeper.part.name);
  }

  names(): string[] {
    return this.#nodeKeepers().map(({ part }) => part.name);
  }

  status(node: string): { power: 'on' | 'off'; detail: string } {
    const { state, process, detail } = this.#keeperOf(node).status;
    if (state === 'off') {
      const pids = runningContainersOf(this.folder.node(node)).map(({ pid }) => pid);
      if (pids.length === 0) return { power: 'off', detail: 'none of its processes is running' };
      return { power: 'on', detail: `its agent has stopped, but containers still run: ${pids.join(', ')}` };
    }
    return {
      power: 'on',
      detail: `${state}${process ? `, process ${process.pid}` : ''}${detail ? `: ${detail}` : ''}`,
    };
  }

  async switch(node: string, power: 'on' | 'off' | 'cut'): Promise<void> {
    const keeper = this.#keeperOf(node);
    const off = new Set(
      this.#nodeKeepers()
        .filter(({ isOff }) => isOff)
        .map(({ part }) => part.name),
    );
    if (power === 'on') off.delete(node);
    else off.add(node);
    // Written first: a supervisor that is killed in between comes back to what was asked for.
    await writeSwitchedOff(this.folder, off);
    this.report(power === 'cut' ? `the power of ${node} is cut` : `${node} is switched ${power}`);
    await keeper.switch(power);
  }

  /** The agents: the only parts that stand for nodes. */
  #nodeKeepers(): Keeper[] {
    return this.#keepers.filter(({ part }) => part.after.includes('api'));
  }

  #keeperOf(node: string): Keeper {
    const keeper = this.#nodeKeepers().find(({ part }) => part.name === node);
    if (keeper) return keeper;
    throw new Error(`this stack has no node ${node}`);
  }

  /** Runs until stop() is called. */
  async run(): Promise<void> {
    this.#changed();
    const byName = new Map(this.#keepers.map((keeper) => [keeper.part.name, keeper]));
    const isReady = (name: string): boolean => byName.get(name)?.status.state === 'healthy';
    using _ = setInterval(() => {
      for (const name of [...byName.keys(), 'supervisor']) {
        rotate(this.folder.logOf(name)).catch((error: Error) =>
          this.report(`log of ${name}: ${error.message}`),
        );
      }
    }, ROTATE_MS);
    await Promise.all(this.#keepers.map((keeper) => keeper.run(isReady)));
    // All keepers have returned: either each was stopped, or some gave up and the others go on until stop().
    while (!this.#isStopping) await sleep(WATCH_MS);
  }

  async stop(): Promise<void> {
    if (this.#isStopping) return;
    this.#state = 'stopping';
    this.#changed();
    const keeperOf = (part: Part): Keeper => this.#keepers.find((keeper) => keeper.part === part)!;
    for (const keeper of this.#keepers) keeper.isStopping = true;
    for (const group of stopOrder(this.parts)) await Promise.all(group.map((part) => keeperOf(part).stop()));
    this.#isStopping = true;
    await this.#writes.settled();
    await removeRunFile(this.folder);
  }

  #changed(): void {
    if (this.#state !== 'stopping') {
      const failed = this.#keepers.find(({ status }) => status.state === 'failed');
      if (failed) {
        this.#state = 'failed';
        this.#reason = `${failed.part.name} ${failed.status.detail}`;
      } else if (
        this.#state === 'starting' &&
        this.#keepers.every(({ everHealthy, isOff }) => everHealthy || isOff)
      ) {
        this.#state = 'running';
      }
    }
    if (this.#isDirty) return;
    this.#isDirty = true;
    this.#writes
      .run(() => {
        this.#isDirty = false;
        return writeRunFile(this.folder, {
          version: 1,
          supervisor: this.identity,
          url: this.url,
          state: this.#state,
          reason: this.#reason,
          parts: this.#keepers.map(({ status }) => status),
        });
      })
      .catch((error: Error) => this.report(`run.json could not be written: ${error.message}`));
  }
}

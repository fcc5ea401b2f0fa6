import { createPrivateKey, randomUUID, X509Certificate } from 'node:crypto';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  agentName,
  agentNumberOf,
  type ContainerLoad,
  type Heartbeat,
  type KnownNode,
  MAX_KNOWN_NODES,
} from '@drvs/contracts';
import {
  DEFAULT_SWIM_TIMING,
  LoadBoard,
  type Member,
  MemberState,
  Swim,
  type SwimEvent,
} from '@drvs/drvmm-core/membership';
import { StateFile } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import type { Log } from '../log.js';
import { certificateRequest, newKey } from '../supervisor/certificate-request.js';
import type { PortHolder } from '../supervisor/ports.js';
import { type MemberIdentity, MemberLinks } from './member-links.js';
import { RosterKeeper } from './roster-keeper.js';

const Kept = z.object({
  port: z.int(),
  /** All PEM. */
  key: z.string(),
  /** Takes the place of `key` when its certificate comes. */
  nextKey: z.string().optional(),
  authority: z.string().nullable(),
  certificate: z.string().nullable(),
  seeds: z.array(z.string()),
});
type Kept = z.infer<typeof Kept>;

/** So long a goodbye has to be heard. */
const FAREWELL_MS = 100;
/** A certificate of this age is replaced, and its key with it. */
const RENEW_AFTER_MS = 30 * 86_400_000;
const FETCH_ROSTER_EVERY_MS = 3_000;
/** Members of the roster that are tried at a start, beside the seeds that the API gave. */
const ROSTER_SEEDS = 16;
const NOTHING = new Uint8Array(0);
const STATES = {
  [MemberState.Alive]: 'alive',
  [MemberState.Suspect]: 'suspect',
  [MemberState.Dead]: 'dead',
} as const;

interface Running {
  readonly swim: Swim;
  readonly links: MemberLinks;
  readonly roster: RosterKeeper | null;
}

const numberIn = ({ certificate }: Kept): number | null =>
  certificate === null ? null : agentNumberOf(new X509Certificate(certificate));

/** An authority that was renewed keeps its key. */
const hasSameKey = (one: string, other: string): boolean =>
  new X509Certificate(one).publicKey.equals(new X509Certificate(other).publicKey);

/**
 * This agent among the agents of the cluster: each probes another one every second, over connections of their own, and sends
 * its load (Swim, LoadBoard). The API gives it a certificate and the first addresses, and is not needed after that.
 */
export class Membership {
  #running: Running | null = null;
  readonly #board: LoadBoard;
  #timer: NodeJS.Timeout | null = null;
  #fetchedAtMs = Number.NEGATIVE_INFINITY;
  readonly #incarnation = randomUUID();
  readonly #refused = { connections: 0, streams: 0, frames: 0 };

  constructor(
    private readonly options: {
      nodeName: string;
      host: string;
      /** The file that keeps what the API gave. */
      file: string;
      rosterFolder: string;
      ports: PortHolder;
      /** Ports of containers, also of those that are stopped. */
      taken(): ReadonlySet<number>;
      log: Log;
    },
  ) {
    this.#board = new LoadBoard({ name: options.nodeName });
  }

  /** Null while this agent is no member, or has no number. */
  get roster(): RosterKeeper | null {
    return this.#running?.roster ?? null;
  }

  refusals(): Heartbeat['agent'] {
    const frames = this.#refused.frames + this.#board.damaged + (this.#running?.swim.damagedFrames ?? 0);
    return { incarnation: this.#incarnation, refused: { ...this.#refused, frames } };
  }

  /** Goes on as the member that it was, if it was one. */
  async resume(): Promise<void> {
    const kept = this.#kept();
    if (kept?.authority && kept.certificate) await this.#start(kept);
  }

  async prepare(
    authority: string,
    number?: number | null,
    nowMs = Date.now(),
  ): Promise<{
    address: string;
    certificateRequest: string | null;
    needsNumber?: boolean;
    expiresAtMs?: number;
  }> {
    const { ports, nodeName } = this.options;
    let kept = this.#kept();
    if (kept === null || (this.#running === null && !(await ports.hold(kept.port)))) {
      const port = await ports.choose(this.options.taken());
      kept = { key: newKey(), authority: null, certificate: null, seeds: [], ...kept, port };
      this.#keep(kept);
    }
    const address = this.#addressOf(kept);
    const needsNumber = number === undefined ? undefined : number === null || number !== numberIn(kept);
    const held = kept.certificate === null ? null : new X509Certificate(kept.certificate);
    const ageMs = nowMs - (held?.validFromDate.getTime() ?? 0);
    const isRecent = held !== null && ageMs >= 0 && ageMs < RENEW_AFTER_MS;
    if (kept.authority === authority && isRecent && !needsNumber)
      return { address, certificateRequest: null, needsNumber, expiresAtMs: held.validToDate.getTime() };
    const nextKey = kept.nextKey ?? newKey();
    this.#keep({ ...kept, nextKey });
    return {
      address,
      certificateRequest: await certificateRequest(nextKey, agentName(nodeName, null)),
      needsNumber,
    };
  }

  async join(authority: string, certificate: string | null, seeds: readonly string[]): Promise<void> {
    const before = this.#kept();
    if (before === null) return;
    const kept = { ...before, authority, certificate: certificate ?? before.certificate, seeds: [...seeds] };
    if (
      certificate !== null &&
      kept.nextKey &&
      new X509Certificate(certificate).checkPrivateKey(createPrivateKey(kept.nextKey))
    ) {
      kept.key = kept.nextKey;
      kept.nextKey = undefined;
    }
    const isOtherCluster = before.authority === null || !hasSameKey(authority, before.authority);
    if (isOtherCluster || numberIn(kept) !== numberIn(before)) this.#stop();
    // The roster of another cluster says nothing of this one.
    if (isOtherCluster) rmSync(this.options.rosterFolder, { recursive: true, force: true });
    this.#keep(kept);
    if (certificate !== null) this.#running?.links.rotate(kept as MemberIdentity);
    if (this.#running === null) await this.#start(kept);
    else this.#step({ kind: 'join', addresses: seeds });
  }

  /** Says goodbye, so that the others do not suspect this agent. */
  async leave(): Promise<void> {
    if (this.#running === null) return;
    this.#step({ kind: 'leave' });
    await sleep(FAREWELL_MS);
    this.#stop();
  }

  sample({ used: { cpuMilli, memoryMiB, networkMbps }, pressure, containers }: Heartbeat): void {
    const sum = (of: (load: ContainerLoad) => number): number =>
      containers.reduce((total, { load }) => total + (load ? of(load) : 0), 0);
    const ipcPerSecond = sum((load) => load.ipcPerSecond);
    const share = (percent: number | undefined): number => (percent ?? 0) * 100;
    this.#board.sample(
      {
        cpuMilli,
        memoryMiB,
        diskKiBps: sum((load) => load.diskKiBps),
        networkKiBps: (networkMbps * 1_000_000) / 8 / 1_024,
        ipcPerSecond,
        ipcLatencyUs: sum((load) => load.ipcLatencyUs * load.ipcPerSecond) / Math.max(1, ipcPerSecond),
        cpuPressure: share(pressure?.cpu),
        memoryPressure: share(pressure?.memory),
        ioPressure: share(pressure?.io),
      },
      performance.now(),
    );
  }

  /** Those that are missing first, then those heard last; undefined while it is no member. */
  known(): KnownNode[] | undefined {
    if (this.#running === null) return undefined;
    const { swim } = this.#running;
    const now = performance.now();
    const loads = new Map(this.#board.known(now).map((known) => [known.name, known]));
    const rank = ({ state, heardMs }: Readonly<Member>): number =>
      state === MemberState.Alive ? now - (heardMs ?? 0) : -1;
    return [...swim.members.values()]
      .filter(({ name, state }) => name !== swim.self.name && state !== MemberState.Left)
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, MAX_KNOWN_NODES)
      .map(({ name, state, heardMs, roundTripMs }) => {
        const known = loads.get(name);
        return {
          node: name,
          state: STATES[state as keyof typeof STATES],
          heardAgoMs: heardMs === null ? null : Math.round(now - heardMs),
          roundTripMs: roundTripMs === null ? null : Math.round(roundTripMs * 100) / 100,
          load: known
            ? {
                cpuMilli: Math.round(known.load.cpuMilli),
                memoryMiB: Math.round(known.load.memoryMiB),
                agoMs: Math.round(known.ageMs),
              }
            : null,
        };
      });
  }

  #kept(): Kept | null {
    return StateFile.json(this.options.file, Kept).read();
  }

  #keep(kept: Kept): void {
    StateFile.json(this.options.file, Kept).write(JSON.stringify(kept));
  }

  #addressOf = ({ port }: Kept): string => `${this.options.host}:${port}`;

  async #start(kept: Kept): Promise<void> {
    const { nodeName: name, host, ports, log } = this.options;
    const links = new MemberLinks(
      kept as MemberIdentity,
      (protocol, frame, from) => {
        if (from !== null && this.roster?.isRemoved(from)) this.#refused.frames++;
        else if (protocol === 'swim') this.#step({ kind: 'frame', frame });
        else if (from !== null) this.roster?.receive(frame, from);
      },
      (what) => this.#refused[what]++,
    );
    await ports.release(kept.port);
    try {
      await links.listen(host, kept.port);
    } catch (error) {
      log.warn(
        { err: error, port: kept.port },
        'the membership port is in use: reporting another one to the API',
      );
      return;
    }
    const swim = new Swim({
      name,
      address: this.#addressOf(kept),
      metadata: NOTHING,
      timing: DEFAULT_SWIM_TIMING,
      random: Math.random,
      nowMs: performance.now(),
      rider: this.#board,
    });
    const number = numberIn(kept);
    const { address } = swim.self;
    const roster =
      number === null
        ? null
        : new RosterKeeper({
            number,
            address,
            folder: this.options.rosterFolder,
            send: (to, frame) => links.send('roster', to, frame),
            isAlive: (other) => {
              const state = swim.members.get(other)?.state;
              return other === name || state === MemberState.Alive || state === MemberState.Suspect;
            },
            onDamagedFrame: () => this.#refused.frames++,
            log,
          });
    this.#running = { swim, links, roster };
    const others = roster?.addresses.filter((other) => other !== address).slice(-ROSTER_SEEDS) ?? [];
    this.#step({ kind: 'join', addresses: [...new Set([...kept.seeds, ...others])] });
  }

  #stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#refused.frames += this.#running?.swim.damagedFrames ?? 0;
    this.roster?.close();
    this.#running?.links.close();
    this.#running = null;
  }

  #step(event: SwimEvent): void {
    if (this.#running === null) return;
    const { swim, links } = this.#running;
    const now = performance.now();
    for (const effect of swim.step(event, now)) {
      if (effect.kind === 'send') {
        links.send('swim', effect.to, effect.frame);
        // Over a connection that SWIM needs anyway.
        if (now - this.#fetchedAtMs < FETCH_ROSTER_EVERY_MS) continue;
        this.#fetchedAtMs = now;
        this.roster?.fetchFrom(effect.to);
      } else if (effect.member.name !== swim.self.name && effect.member.state !== effect.before) {
        const { name: node, state } = effect.member;
        this.options.log.info({ node }, `the agent of another node is ${MemberState[state].toLowerCase()}`);
      }
    }
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = setTimeout(
      () => this.#step({ kind: 'tick' }),
      Math.max(1, swim.nextDeadlineMs - now),
    ).unref();
  }
}

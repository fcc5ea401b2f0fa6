import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, discardHint, type HomePlace, msg, type RpcPeer, storageLostHint } from '@drvs/contracts';
import { isSameMember, type ReplicaSetCommand, type ReplicaSetConfig } from '@drvs/drvmm-core';
import { type Copy, compareCopies } from './copies.js';
import { describe, elect, isCurrent, Report, type Survey, type Verdict } from './election.js';
import { ask, emitEvent, handle, nodeNameOf, peersOf, type StorageHost } from './host.js';
import type { Versions } from './versions.js';

const POLL_MS = 100;
const IDLE_POLL_MS = 500;
/** The last primary waits so long for absent containers: a live replica among them would keep its processes. */
const RESUME_AFTER_MS = 4_000;
/** A replica waits so long for them: nodes do not all boot at once. */
const RECOVER_AFTER_MS = 10_000;
/** The same for a replica of release 0.2.0, which does not know whether the primary has an image. */
const RECOVER_UNMARKED_AFTER_MS = 60_000;

export interface ColdStartHost extends StorageHost {
  /** Of the session with a peer, or of this process; null: there is none. */
  incarnationOf(index: number): string | null;
  /** Whether the files in this folder belong to an image; undefined: unknown. */
  isSuspended?(folder: string): boolean | undefined;
  /** A copy is arriving here. */
  isReceiving(): boolean;
  /** To the consensus group of a DRVM with replicas. Waits for a majority. */
  askGroup(command: ReplicaSetCommand): Promise<ReplicaSetConfig | null>;
  /** The next primary knows nothing of the processes here. */
  endProcesses(): void;
  /** Becomes the primary, with the files that the record names. */
  resume(): void;
  /** Another container is the primary, where this one might have been. */
  serves(place: HomePlace): void;
}

type Promotion = Verdict & { kind: 'promote' };

/**
 * Finds a primary when none serves and no live replica can take over. Each container surveys all others and runs the
 * election; the one that wins it takes the next epoch by consensus. Nothing is opened, and so changed, before that.
 */
export class ColdStart {
  /** The session in which the primary was seen to serve. */
  #serving: string | null = null;
  #since: number | null = null;
  #verdict: Exclude<Verdict, Promotion> | null = null;
  #isClaimant = false;
  #isPromoting = false;
  #isClosed = false;
  #hasReportedWait = false;

  constructor(
    private readonly host: ColdStartHost,
    private readonly versions: Versions,
  ) {}

  /** Why the DRVM has no primary. */
  get trouble(): string | null {
    if (this.awaitsImage) return `${this.#verdict!.reason}. ${discardHint(this.host.spec().drvmName)}`;
    if (this.#verdict?.kind === 'lost') return `${this.#verdict.reason}. See \`drvs drvm start --help\``;
    return (
      this.#verdict?.reason ??
      (this.#isClaimant ? 'it is asking the other nodes whether it is still the primary' : null)
    );
  }

  get isLost(): boolean {
    return this.#verdict?.kind === 'lost';
  }

  /** The DRVM is suspended, and the node with its image is absent. */
  get awaitsImage(): boolean {
    return this.#verdict?.successor !== undefined;
  }

  /** @throws DrvsError StorageLost */
  requireStorage(): void {
    if (this.#verdict?.kind !== 'lost') return;
    const { drvmName } = this.host.spec();
    throw new DrvsError('StorageLost', msg`${drvmName}: ${this.#verdict.reason}`, {
      hint: storageLostHint(drvmName),
    });
  }

  /** Whether a container whose record names it as the primary may open its folder without asking the others. */
  mayOpenAlone(): boolean {
    const { committed } = this.versions;
    if (committed === null && this.#best() === undefined) return true;
    return (
      this.host.spec().replication === undefined &&
      isCurrent(this.#inspect(this.host.record.primaryFolder), committed)
    );
  }

  /** @param isClaimant this container's record says that it is, or may be, the primary */
  async run(isClaimant: boolean): Promise<void> {
    this.#isClaimant = isClaimant;
    try {
      while (!this.#isClosed) {
        await this.#step();
        await sleep(this.#since === null || this.#verdict !== null ? IDLE_POLL_MS : POLL_MS, null, {
          ref: false,
        });
      }
    } catch (error) {
      if (!this.#isClosed) this.host.restart(`the primary cannot continue: ${DrvsError.from(error).message}`);
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  serve(rpc: RpcPeer): void {
    handle(rpc, 'storage.survey', () => this.#report());
    handle(rpc, 'storage.restarting', ({ isReset }) => {
      if (this.host.primary() !== null) throw new DrvsError('StateConflict', 'this container is the primary');
      this.#verdict = null;
      this.host.endProcesses();
      if (isReset) this.host.record.setAsideCopies(null);
      return {};
    });
  }

  async #step(): Promise<void> {
    const { host } = this;
    if (await this.#hasPrimary()) return this.#settle();
    this.#since ??= performance.now();
    const { index, replication, peers } = host.spec();
    this.#isClaimant ||= host.record.place.index === index;
    // First as if all had been in sync: that no copy is left can be determined without a quorum.
    let survey = await this.#survey(null, replication ? peers.map((peer) => peer.index) : []);
    let config: ReplicaSetConfig | null = null;
    if (survey !== null && replication !== undefined && elect(survey).kind === 'promote') {
      if (this.isLost) this.#verdict = null;
      config = await host.askGroup({ kind: 'look' });
      survey = await this.#survey(config, config?.followers.map((follower) => follower.index) ?? []);
    }
    if (survey === null) return;
    const verdict = elect(survey);
    if (verdict.kind === 'lost' && !this.isLost && survey.reports.every((report) => report.index >= index))
      emitEvent(host, { kind: 'storage.lost', text: `${host.spec().drvmName}: ${verdict.reason}` });
    this.#verdict = verdict.kind === 'promote' ? null : verdict;
    const waitedMs = performance.now() - this.#since;
    if (verdict.kind === 'wait' && verdict.successor === index && waitedMs >= RECOVER_AFTER_MS)
      this.#reportWait();
    if (verdict.kind !== 'promote' || verdict.index !== index) return;
    if (survey.absent.length > 0 && waitedMs < this.#patienceMs(survey)) return;
    this.#isPromoting = true;
    await this.#promote(verdict, survey, config);
    this.#isPromoting = false;
  }

  #patienceMs({ primary, absent, reports }: Survey): number {
    const { index } = this.host.spec();
    if (primary === index) return RESUME_AFTER_MS;
    const isUnmarked = reports.find((report) => report.index === index)?.copy?.isSuspended === undefined;
    return isUnmarked && absent.includes(primary) && this.host.isSuspended
      ? RECOVER_UNMARKED_AFTER_MS
      : RECOVER_AFTER_MS;
  }

  #reportWait(): void {
    if (this.#hasReportedWait) return;
    this.#hasReportedWait = true;
    const text = `${this.host.spec().drvmName} cannot resume: ${this.trouble}`;
    emitEvent(this.host, { kind: 'system.resume-failed', text });
  }

  async #hasPrimary(): Promise<boolean> {
    const { host } = this;
    const { index } = host.record.place;
    if (host.primary() !== null) return true;
    if (index === host.spec().index) return false;
    const session = host.incarnationOf(index);
    // Without replicas there is nothing to elect while the primary's node is away.
    if (session === null) return host.spec().replication === undefined;
    if (session === this.#serving) return true;
    const isServing = await host
      .control(index)
      ?.call('storage.survey', {})
      .then(
        ({ result }) => Report.parse(result).role === 'primary',
        () => false,
      );
    if (isServing) this.#serving = session;
    return isServing === true;
  }

  #settle(): void {
    if (this.#isClaimant && this.host.primary() === null) this.host.serves(this.host.record.place);
    this.#isClaimant = false;
    this.#verdict = null;
    this.#since = null;
    this.#hasReportedWait = false;
  }

  /** @returns null when a container is the primary, or may be about to become it */
  async #survey(config: ReplicaSetConfig | null, inSync: readonly number[]): Promise<Survey | null> {
    const spec = this.host.spec();
    const peers = peersOf(spec);
    const responses = await Promise.all(
      peers.map((peer) => ask(this.host.control(peer), 'storage.survey', {})),
    );
    const reports = [
      this.#report(),
      ...responses.flatMap((response) => (response ? [Report.parse(response.result)] : [])),
    ];
    if (reports.some(({ role }) => role !== 'idle')) {
      this.#verdict = null;
      return null;
    }
    reports.sort((a, b) => a.index - b.index);
    const [latest] = reports.map(({ place }) => place).sort((a, b) => b.epoch - a.epoch) as [HomePlace];
    // The group forgets when most of its disks are lost.
    const isForgotten = config !== null && config.epoch < latest.epoch;
    return {
      reports,
      absent: peers.filter((_, i) => responses[i] === null),
      primary: config === null || isForgotten ? latest.index : config.home.index,
      inSync: isForgotten ? [] : inSync,
      reset: spec.storage?.reset,
      nameOf: (index) => nodeNameOf(spec, index),
    };
  }

  async #promote({ from }: Promotion, survey: Survey, config: ReplicaSetConfig | null): Promise<void> {
    const { host } = this;
    const spec = host.spec();
    const epochs = survey.reports.flatMap(({ place, copy, committed }) => [
      place.epoch,
      copy?.version[1] ?? 0,
      committed?.[1] ?? 0,
    ]);
    const epoch = Math.max(config?.epoch ?? 0, ...epochs) + 1;
    if (spec.replication !== undefined && !(await this.#takeEpoch(epoch, survey, config))) return;
    const isReset = from !== 'current';
    const acks = await Promise.all(
      peersOf(spec).map((peer) => ask(host.control(peer), 'storage.restarting', { isReset })),
    );
    if (this.#isClosed || host.record.place.epoch >= epoch || (isReset && acks.includes(null))) return;
    const folder = from === 'empty' ? null : this.#best()!.folder;
    host.endProcesses();
    if (isReset) host.record.setAsideCopies(folder);
    host.record.promote({ index: spec.index, epoch }, folder);
    host.resume();
    this.#settle();
    if (!isReset && survey.primary === spec.index) return;
    const before = survey.reports.find(({ index }) => index === survey.primary);
    const source = { current: 'from the replica', stale: 'from an outdated copy', empty: 'empty' }[from];
    const cause = `${survey.nameOf(survey.primary)}: ${before ? describe(before.copy) : 'no response'}`;
    emitEvent(host, {
      kind: 'storage.recovered',
      text: `${spec.drvmName} starts ${source} on ${survey.nameOf(spec.index)} (${cause})`,
    });
  }

  async #takeEpoch(
    epoch: number,
    { absent, primary }: Survey,
    config: ReplicaSetConfig | null,
  ): Promise<boolean> {
    const { index } = this.host.spec();
    const self = { index, life: this.host.incarnationOf(index)! };
    const seen = config?.epoch ?? -1;
    // Voters of an earlier release know `resume` alone.
    const isResumed = config?.home.index === index && config.home.life !== self.life && epoch === seen + 1;
    const after = await this.host.askGroup(
      isResumed
        ? { kind: 'resume', home: self, epoch: seen }
        : { kind: 'recover', home: self, seen, epoch, isHomeSilent: absent.includes(primary) },
    );
    return after?.epoch === epoch && isSameMember(after.home, self);
  }

  #report(): Report {
    const { host } = this;
    const isBusy = this.#isPromoting || this.#isClosed || host.replica() !== null || host.isReceiving();
    const role = host.primary() !== null ? 'primary' : isBusy ? 'busy' : 'idle';
    const best = role === 'idle' ? this.#best() : undefined;
    return {
      index: host.spec().index,
      role,
      place: host.record.place,
      links: peersOf(host.spec()).filter((peer) => host.control(peer) !== undefined),
      committed: this.versions.committed,
      copy: best ? { ...best.copy, isSuspended: host.isSuspended?.(best.folder) } : null,
    };
  }

  #best(): { folder: string; copy: Copy } | undefined {
    return this.host.record
      .copies()
      .flatMap((folder) => {
        const copy = this.#inspect(folder);
        return copy === null ? [] : [{ folder, copy }];
      })
      .sort((a, b) => compareCopies(b.copy, a.copy))[0];
  }

  #inspect(folder: string): Copy | null {
    const copy = this.host.record.inspect(folder);
    const isForeign = copy?.drvmId && copy.drvmId !== this.host.spec().drvmId;
    return isForeign ? { ...copy, damage: `${folder} has the files of another DRVM, ${copy.drvmId}` } : copy;
  }
}

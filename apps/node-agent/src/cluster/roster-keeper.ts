import { hash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Roster, type RosterReport } from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { ConsensusNode, groupOfRaftFrame, MAX_VOTERS } from '@drvs/drvmm-core/membership';
import { readJson, writeDurably } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import type { Log } from '../log.js';

/** Nothing waits for this group, so it is slow, and cheap at rest. */
const TIMING = {
  heartbeatMs: 1_000,
  electionTimeoutMinMs: 3_000,
  electionTimeoutMaxMs: 5_000,
};

/** Where a roster was committed: by which group, at which index of its log. */
const Version = z.object({ epoch: z.int().min(0), index: z.int().min(0) });
type Version = z.infer<typeof Version>;
const Agreed = Version.extend({ roster: Roster });
type Agreed = z.infer<typeof Agreed>;
const NONE: Agreed = { epoch: 0, index: 0, roster: { lastNumber: 0, members: [] } };
const isNewer = (a: Version, b: Version): boolean => (a.epoch - b.epoch || a.index - b.index) > 0;

/** A roster, or the question whether there is a newer one than the asker's. */
const Gossip = z.union([Agreed, Version.extend({ replyTo: z.string().max(128) })]);

/** `seat`: the newest group that this agent had a replica in, and under which number. */
const Kept = z.object({
  agreed: Agreed,
  seat: z.object({ epoch: z.int(), number: z.int(), isFounder: z.boolean() }).nullable(),
});
type Kept = z.infer<typeof Kept>;

const encode = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const decode = (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString());

/**
 * This agent's copy of the roster, and its replica of the agents' Raft group once a leader has called on it. The API proposes,
 * up to five voters commit, and all others fetch what is committed from their neighbours. A group of a higher epoch supersedes
 * the one before it. No failure in here ends the agent.
 */
export class RosterKeeper {
  #kept: Kept = { agreed: NONE, seat: null };
  #members = new Map<number, Roster['members'][number]>();
  #digest = '';
  /** Senders of Raft frames since the last `keepVoters`. */
  #heard = new Set<number>();
  #node: ConsensusNode | null = null;
  /** Replicas are closed and opened one after another. */
  readonly #seating = new SerialQueue();
  readonly #file: string;

  constructor(
    private readonly options: {
      /** Of this agent, as its certificate says. */
      number: number;
      address: string;
      folder: string;
      send(address: string, frame: Uint8Array): void;
      isAlive(name: string): boolean;
      onDamagedFrame(): void;
      log: Log;
    },
  ) {
    this.#file = join(options.folder, 'roster.json');
    try {
      mkdirSync(options.folder, { recursive: true, mode: 0o700 });
      this.#kept = readJson(this.#file, Kept) ?? this.#kept;
    } catch (error) {
      this.#warn(error);
    }
    if (this.#kept.seat?.number !== options.number) this.#kept.seat = null;
    this.#index();
    this.#reseat();
  }

  get addresses(): string[] {
    return this.#kept.agreed.roster.members.map(({ address }) => address);
  }

  /** A number beyond the last is that of an agent that joined since. */
  isRemoved(number: number): boolean {
    return number <= this.#kept.agreed.roster.lastNumber && !this.#members.has(number);
  }

  report(): RosterReport {
    const voters = this.#leading?.voters.flatMap((number) => this.#members.get(number)?.name ?? []);
    return { epoch: this.#epoch, digest: this.#digest, leads: voters ?? null };
  }

  /** Founds the group of this epoch, as its only voter. The API asks one agent, once. */
  found(epoch: number): void {
    this.#enter(epoch, true);
  }

  /** Does not wait for a quorum: the API proposes again until the reports show the roster. */
  propose(roster: Roster): void {
    this.#leading?.ask(roster).catch(() => undefined);
  }

  /** To be called every second or so. */
  keepVoters(): void {
    const heard = this.#heard;
    this.#heard = new Set();
    if (this.#leading === null) return;
    const all = [...this.#members.keys()];
    const up = all.filter((number) => this.options.isAlive(this.#members.get(number)!.name));
    // A silent voter loses its vote only when another agent can take it.
    const present = up.length >= MAX_VOTERS ? up : all;
    // SWIM is slow to notice a death, and a vote for a dead learner can cost the quorum.
    void this.#leading.keepVoters(present, new Set(up), (number) => heard.has(number));
  }

  /** Asks another agent for its roster, if that is newer. */
  fetchFrom(address: string): void {
    const { epoch, index } = this.#kept.agreed;
    this.options.send(address, encode({ epoch, index, replyTo: this.options.address }));
  }

  /** A Raft frame, or Gossip as JSON. */
  receive(frame: Uint8Array, from: number): void {
    const epoch = groupOfRaftFrame(frame);
    if (epoch !== null) {
      this.#enter(epoch, false);
      if (epoch !== this.#epoch) return;
      this.#heard.add(from);
      this.#node?.receive(frame);
      return;
    }
    let gossip: z.infer<typeof Gossip>;
    try {
      gossip = Gossip.parse(decode(frame));
    } catch {
      this.options.onDamagedFrame();
      return;
    }
    if ('roster' in gossip) this.#learn(gossip);
    else if (isNewer(this.#kept.agreed, gossip)) this.options.send(gossip.replyTo, encode(this.#kept.agreed));
  }

  close(): void {
    this.#kept.seat = null;
    this.#reseat();
  }

  get #epoch(): number {
    return Math.max(this.#kept.agreed.epoch, this.#kept.seat?.epoch ?? 0);
  }

  get #leading(): ConsensusNode | null {
    return this.#node?.leader === this.options.number ? this.#node : null;
  }

  #enter(epoch: number, isFounder: boolean): void {
    if (epoch < this.#epoch || epoch === this.#kept.seat?.epoch) return;
    if (this.#keep({ ...this.#kept, seat: { epoch, number: this.options.number, isFounder } }))
      this.#reseat();
  }

  #learn(agreed: Agreed): void {
    if (!isNewer(agreed, this.#kept.agreed)) return;
    const isSuperseded = agreed.epoch > this.#epoch;
    if (!this.#keep({ agreed, seat: isSuperseded ? null : this.#kept.seat })) return;
    this.#index();
    if (isSuperseded) this.#reseat();
  }

  /** False: the disk did not take it, and nothing has changed. */
  #keep(kept: Kept): boolean {
    try {
      writeDurably(this.#file, JSON.stringify(kept));
    } catch (error) {
      this.#warn(error);
      return false;
    }
    this.#kept = kept;
    return true;
  }

  #index(): void {
    const { roster } = this.#kept.agreed;
    this.#members = new Map(roster.members.map((member) => [member.number, member]));
    this.#digest = hash('sha256', JSON.stringify(roster));
  }

  /** Closes the replica that runs, and opens that of the present seat. */
  #reseat(): void {
    const before = this.#node;
    const { seat } = this.#kept;
    this.#node = null;
    this.#seating
      .run(async () => {
        await before?.close();
        if (seat === null) return;
        const node = await this.#open(seat);
        if (seat === this.#kept.seat) this.#node = node;
        else await node.close();
      })
      .catch((error: unknown) => this.#warn(error));
  }

  async #open({ epoch, number, isFounder }: NonNullable<Kept['seat']>): Promise<ConsensusNode> {
    const { folder, send } = this.options;
    for (const name of await readdir(folder)) {
      if (Number.parseInt(name, 10) < epoch) await rm(join(folder, name), { recursive: true });
    }
    let applied = NONE;
    const take = (agreed: Agreed): void => {
      applied = agreed;
      this.#learn(agreed);
    };
    return ConsensusNode.open({
      group: epoch,
      index: number,
      founders: isFounder ? [number] : [],
      folder: join(folder, `${epoch}-${number}`),
      timing: TIMING,
      machine: {
        apply: (command, index) => {
          take({ epoch, index, roster: Roster.parse(decode(command)) });
          return command;
        },
        snapshot: () => encode(applied),
        restore: (snapshot) => take(Agreed.parse(decode(snapshot))),
      },
      send: (to, frame) => {
        const member = this.#members.get(to);
        if (member) send(member.address, frame);
      },
      failed: (error) => {
        this.#warn(error);
        if (epoch !== this.#epoch) return;
        this.#node?.close().catch(() => undefined);
        this.#node = null;
      },
    });
  }

  #warn(error: unknown): void {
    this.options.log.warn({ err: error }, 'the cluster roster cannot be saved: check the disk');
  }
}

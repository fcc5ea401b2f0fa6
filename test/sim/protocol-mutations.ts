import {
  type CreateKernel,
  type CreateSwim,
  crc32c,
  DurableLog,
  type EpisodeCores,
  type FaultKind,
  type GroupParts,
  type LogEntry,
  type Member,
  type MemberUpdate,
  Raft,
  type RaftMessage,
  type RaftOptions,
  RecordReader,
  Replica,
  type ReplicaEffect,
  type ReplicaEvent,
  type ReplicaId,
  type StorageOperation,
  Swim,
} from '@drvs/drvmm-core';
import { EPISODE_MUTATIONS } from './episode-mutations.js';
import { IPC_MUTATIONS } from './ipc-mutations.js';

/** A mistake that somebody could make in one of the protocols: the real code with one rule wrong. */
export interface ProtocolMutation {
  readonly name: string;
  readonly parts?: Partial<GroupParts>;
  readonly createKernel?: CreateKernel;
  readonly cores?: Partial<EpisodeCores>;
  readonly createSwim?: CreateSwim;
  /** Under which faults it shows soonest; all when not said. */
  readonly faults?: readonly FaultKind[];
  readonly faultEveryMs?: number;
  readonly events?: number;
  /** One that shows it. */
  readonly seed: number;
}

type Circumstances = Pick<ProtocolMutation, 'faults' | 'faultEveryMs' | 'events'>;

const raft = (
  name: string,
  seed: number,
  mutant: new (options: RaftOptions) => Raft,
  circumstances: Circumstances = {},
): ProtocolMutation => ({
  name,
  seed,
  parts: { createRaft: (options: RaftOptions) => new mutant(options) },
  ...circumstances,
});

export const PROTOCOL_MUTATIONS: readonly ProtocolMutation[] = [
  raft(
    'a replica votes twice in a term',
    6,
    class extends Raft {
      protected override hasVoteLeft(_votedFor: ReplicaId, _candidate: ReplicaId): boolean {
        return true;
      }
    },
    { faults: ['crash', 'loss', 'reordering', 'change'], events: 20_000 },
  ),
  raft(
    'a replica without room answers each append, and is sent the next at once',
    37,
    class extends Raft {
      protected override isAnswered(_round: number, _answeredRound: number): boolean {
        return false;
      }
    },
    { faults: ['disk'], faultEveryMs: 700, events: 60_000 },
  ),
  raft(
    'a replica votes for one that lacks entries',
    1,
    class extends Raft {
      protected override isUpToDate(_lastIndex: number, _lastTerm: number): boolean {
        return true;
      }
    },
  ),
  raft(
    'half of the voters are taken for a majority',
    3,
    class extends Raft {
      protected override quorumSize(voters: number): number {
        return Math.max(1, Math.floor(voters / 2));
      }
    },
  ),
  raft(
    'a follower does not look at the entry before',
    8,
    class extends Raft {
      protected override matchesPrevious(index: number, _term: number): boolean {
        return this.termAt(index) !== undefined;
      }
    },
  ),
  raft(
    'a follower drops its tail at every append',
    1,
    class extends Raft {
      protected override firstConflict(_entries: readonly LogEntry[]): number {
        return 0;
      }
    },
  ),
  raft(
    'a follower keeps its own entries where they conflict',
    4,
    class extends Raft {
      protected override firstConflict(entries: readonly LogEntry[]): number {
        const at = entries.findIndex(({ index }) => index > this.lastIndex);
        return at < 0 ? entries.length : at;
      }
    },
  ),
  raft(
    'a follower takes all that it has for committed',
    5,
    class extends Raft {
      protected override followerCommit(leaderCommit: number, _lastVerified: number): number {
        return Math.min(leaderCommit, this.lastIndex);
      }
    },
  ),
  raft(
    'a vote is given before it is durable',
    37,
    class extends Raft {
      protected override waitsForStorage(message: RaftMessage): boolean {
        return message.kind !== 'voteReply';
      }
    },
    { faults: ['crash', 'loss', 'reordering'] },
  ),
  raft(
    'entries are acknowledged before they are durable',
    2,
    class extends Raft {
      protected override vouchedIndex(_durableIndex: number, lastIndex: number): number {
        return lastIndex;
      }
    },
    { faults: ['crash', 'loss'] },
  ),
  raft(
    'a leader begins a change of members before the last one is committed',
    4,
    class extends Raft {
      protected override mayChangeConfiguration(): boolean {
        return true;
      }
    },
    { faults: ['change', 'partition'] },
  ),
  {
    name: 'the log is called durable without a sync',
    seed: 2,
    parts: {
      createLog: (group, recovered) =>
        new (class extends DurableLog {
          protected override appendOperations(
            file: string,
            at: number,
            bytes: Uint8Array,
          ): StorageOperation[] {
            return [{ kind: 'write', file, at, bytes }];
          }
        })(group, recovered),
    },
    faults: ['crash', 'loss'],
  },
  {
    name: 'the old log is removed before the new one is durable',
    seed: 1,
    parts: {
      createLog: (group, recovered) =>
        new (class extends DurableLog {
          protected override replaceOperations(
            old: string | null,
            file: string,
            bytes: Uint8Array,
          ): StorageOperation[] {
            const { length } = bytes;
            const operations = super.replaceOperations(old, file, bytes);
            return length === 0 ? operations : operations.reverse().sort((a, b) => rank(a) - rank(b));
          }
        })(group, recovered),
    },
    faults: ['crash'],
    faultEveryMs: 300,
    events: 30_000,
  },
  {
    name: 'records on disk are believed whatever their checksum',
    seed: 46,
    parts: {
      createReader: () =>
        new (class extends RecordReader {
          protected override isIntact(): boolean {
            return true;
          }
        })(),
    },
    faults: ['crash', 'loss'],
  },
  {
    name: 'frames are believed whatever their checksum',
    seed: 1,
    parts: {
      createReplica: (options) =>
        new (class extends Replica {
          override step(event: ReplicaEvent, nowMs: number): ReplicaEffect[] {
            return super.step(
              event.kind === 'frame' ? { ...event, frame: resealed(event.frame) } : event,
              nowMs,
            );
          }
        })(options),
    },
    faults: ['corruption', 'crash'],
  },
  {
    name: 'a replica responds with the result of the command before',
    seed: 1,
    parts: {
      createReplica: (options) => {
        const { machine } = options;
        const apply = machine.apply.bind(machine);
        const results: Uint8Array[] = [];
        machine.apply = (command, index) => {
          results.push(apply(command, index));
          return results.at(-2) ?? results[0]!;
        };
        return new Replica(options);
      },
    },
  },
  {
    name: 'a replica does not restore its state from a snapshot',
    seed: 1,
    parts: {
      createReplica: (options) => {
        options.machine.restore = () => {};
        return new Replica(options);
      },
    },
    faults: ['crash'],
  },
  {
    name: 'a member does not contradict its death',
    seed: 1,
    createSwim: (options) =>
      new (class extends Swim {
        protected override incarnationAfter(own: number, _reported: number): number {
          return own;
        }
      })(options),
    faults: ['crash', 'partition', 'loss', 'pause'],
  },
  {
    name: 'old news of a member is taken for new',
    seed: 1,
    createSwim: (options) =>
      new (class extends Swim {
        protected override isNews(update: MemberUpdate, known: Readonly<Member>): boolean {
          return update.state !== known.state;
        }
      })(options),
    faults: ['crash', 'partition', 'loss', 'pause'],
  },
  {
    name: 'a member raises the incarnation of another',
    seed: 4,
    createSwim: (options) =>
      new (class extends Swim {
        override step(...[event, nowMs]: Parameters<Swim['step']>): ReturnType<Swim['step']> {
          const effects = super.step(event, nowMs);
          for (const effect of effects) if (effect.kind === 'changed') this.#raise(effect.member);
          return effects;
        }
        #raise(member: Readonly<Member>): void {
          const own = this.members.get(member.name);
          if (own !== undefined && own !== this.self && own.state === 2) (own as Member).incarnation++;
        }
      })(options),
    faults: ['crash', 'partition', 'loss', 'pause'],
  },
  ...IPC_MUTATIONS,
  ...EPISODE_MUTATIONS,
];

/** The old file goes first. */
const rank = ({ kind }: StorageOperation): number => ['remove', 'write', 'sync', 'syncFolder'].indexOf(kind);

/** A frame with a checksum that fits what it has become. */
function resealed(frame: Uint8Array): Uint8Array {
  const copy = Buffer.from(frame);
  copy.writeUInt32LE(crc32c(copy, 4), 0);
  return copy;
}

import { z } from 'zod';
import type { StateMachine } from '../consensus/replica.js';

/** A container in one of its incarnations: what it held in another is gone. */
const Member = z.object({ index: z.int().min(0), life: z.string().min(1).max(64) });
export type Member = z.infer<typeof Member>;

/** The replica-set configuration, which the containers of a DRVM agree on. Its keys are sent and stored: `home` is the primary. */
export const ReplicaSetConfig = z.object({
  epoch: z.int().min(0),
  home: Member,
  /** Each holds all that the primary has acknowledged, and may become the primary. */
  followers: z.array(Member).readonly(),
});
export type ReplicaSetConfig = z.infer<typeof ReplicaSetConfig>;

const Epoch = z.int().min(0);

export const ReplicaSetCommand = z.discriminatedUnion('kind', [
  /** Changes nothing, and returns the current configuration. */
  z.object({ kind: z.literal('look') }),
  /** The first entry, by the current primary. */
  z.object({ kind: z.literal('found'), home: Member, epoch: Epoch }),
  /** The primary lists the in-sync replicas. No other can become the primary. */
  z.object({ kind: z.literal('follow'), home: Member, followers: z.array(Member).max(16).readonly() }),
  /** A failover: a replica replaces the lost primary. */
  z.object({ kind: z.literal('takeOver'), by: Member, epoch: Epoch }),
  /** The container that was the primary has restarted with the files that it has, and no follower took over. */
  z.object({ kind: z.literal('resume'), home: Member, epoch: Epoch }),
  /**
   * No container serves, and this one has the newest copy on its disk. `seen` is the epoch that it read before it
   * compared the copies. If the primary has not responded (`isHomeSilent`), only an in-sync replica may replace it.
   */
  z.object({
    kind: z.literal('recover'),
    home: Member,
    seen: z.int(),
    epoch: Epoch,
    isHomeSilent: z.boolean(),
  }),
  /** A switchover to a container that has a complete copy. */
  z.object({ kind: z.literal('hand'), home: Member, to: Member }),
]);
export type ReplicaSetCommand = z.infer<typeof ReplicaSetCommand>;

export const isSameMember = (a: Member, b: Member): boolean => a.index === b.index && a.life === b.life;

/**
 * The rules by which a configuration changes. Each command names what its speaker believes; when that is no longer so, it
 * changes nothing. So a command may come late, and twice.
 */
export function amend(config: ReplicaSetConfig | null, command: ReplicaSetCommand): ReplicaSetConfig | null {
  if (config === null) {
    return command.kind === 'found' || command.kind === 'recover'
      ? { epoch: command.epoch, home: command.home, followers: [] }
      : null;
  }
  const { epoch, home: primary, followers } = config;
  switch (command.kind) {
    case 'look':
    case 'found':
      return config;
    case 'follow':
      return isSameMember(command.home, primary) ? { ...config, followers: command.followers } : config;
    case 'takeOver': {
      const isInSync = followers.some((follower) => isSameMember(follower, command.by));
      return isInSync && command.epoch === epoch
        ? { epoch: epoch + 1, home: command.by, followers: [] }
        : config;
    }
    case 'resume':
      return command.epoch === epoch &&
        command.home.index === primary.index &&
        command.home.life !== primary.life
        ? { epoch: epoch + 1, home: command.home, followers: [] }
        : config;
    case 'recover':
      return mayRecover(config, command)
        ? { epoch: command.epoch, home: command.home, followers: [] }
        : config;
    case 'hand':
      return isSameMember(command.home, primary)
        ? { epoch: epoch + 1, home: command.to, followers: [] }
        : config;
  }
}

function mayRecover(
  { epoch, followers }: ReplicaSetConfig,
  command: ReplicaSetCommand & { kind: 'recover' },
): boolean {
  if (epoch > command.seen || epoch >= command.epoch) return false;
  return !command.isHomeSilent || followers.some(({ index }) => index === command.home.index);
}

/** The configuration as consensus keeps it. Commands and results are JSON; a result is the configuration after the command. */
export class ReplicaSetMachine implements StateMachine {
  #config: ReplicaSetConfig | null = null;

  apply(command: Uint8Array): Uint8Array {
    this.#config = amend(this.#config, ReplicaSetCommand.parse(parse(command)));
    return this.snapshot();
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.#config));
  }

  restore(snapshot: Uint8Array): void {
    this.#config = readReplicaSetConfig(snapshot);
  }
}

export const readReplicaSetConfig = (bytes: Uint8Array): ReplicaSetConfig | null =>
  ReplicaSetConfig.nullable().parse(parse(bytes));

const parse = (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString('utf8'));

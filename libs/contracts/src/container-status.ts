/** What a container reports about itself. */

import { z } from 'zod';
import { JobCounts } from './job-queue.js';
import type { ContainerContracts } from './method-contract.js';
import { ExtentStatus, StorageStatus } from './storage.js';
import { ResumeRefusal } from './suspension.js';
import { LocalizableView } from './views/common.js';

/** The consensus group of a replicated DRVM as its primary sees it, by container index. */
export const Quorum = z.object({
  /** Empty while the group has no leader. */
  voters: z.array(z.int()),
  /** The primary and the containers that respond to it. */
  reachable: z.array(z.int()),
});
export type Quorum = z.infer<typeof Quorum>;

/** The container that is the primary, with its epoch. */
export const HomePlace = z.object({ index: z.int().min(0).max(1023), epoch: z.int().min(0) });
export type HomePlace = z.infer<typeof HomePlace>;

/** Reads and writes that went to a disk, those that were served from memory left out. */
export const DiskCounters = z.object({
  readBytes: z.number().min(0),
  writtenBytes: z.number().min(0),
  operations: z.number().min(0),
});
export type DiskCounters = z.infer<typeof DiskCounters>;

/** What a container did not take, since it started. */
export const Refused = z.object({
  /** Of those who are no container of the DRVM. */
  connections: z.number().min(0),
  /** Of its other containers, for garbage that came over them. */
  streams: z.number().min(0),
  /** Of IPC, Raft and membership: malformed, forged, or for nobody. */
  frames: z.number().min(0),
});

export const StatusMethods = {
  /** Returns at once; also the liveness check. */
  'container.status': {
    policy: { rights: 'api', retry: 'safe', route: 'container' },
    tags: ['routine'],
    params: z.object({}),
    result: z.object({
      drvmId: z.string(),
      index: z.int(),
      state: z.enum(['starting', 'running', 'degraded', 'stopping']),
      /** Why it is not `running`. */
      detail: z.string(),
      detailText: LocalizableView.optional(),
      /** A link is down, and it has no other problem. Release 0.5.0 does not send it. */
      lacksOnlyLinks: z.boolean().optional(),
      /** It serves although it is degraded: a file is damaged, or the disk is full. */
      isReady: z.boolean().optional(),
      /** Requests that it is serving or forwarding, without those that wait for a program. Absent if there are none. */
      openRequests: z.int().optional(),
      storage: StorageStatus.optional(),
      resumeRefusal: ResumeRefusal.optional(),
      /** From the primary: the tasks whose periodic checkpoints have never succeeded, or keep failing. */
      failingCheckpoints: z.int().optional(),
      jobs: JobCounts.optional(),
      /** From the primary: the names of the software environments that its tasks and jobs have activated. */
      environments: z.array(z.string()).optional(),
      /** From the primary: what its files in a storage pool take, as last measured. */
      poolUsedMiB: z.int().optional(),
      /** Why this primary has started without the programs of its image. */
      resumeLoss: z.string().optional(),
      /** Reported by the primary of a DRVM whose files may use the disk of all slices. */
      extents: ExtentStatus.optional(),
      incarnation: z.string(),
      osPid: z.int(),
      processes: z.int(),
      guestMemoryBytes: z.number(),
      residentBytes: z.number(),
      cpuMs: z.number(),
      /** `isStalled`: the peer is silent, but its port accepts connections. */
      links: z.array(
        z.object({ index: z.int(), state: z.enum(['up', 'down']), isStalled: z.boolean().optional() }),
      ),
      /** To and from its peers since it started, without TLS; how often and how long its limit has made frames wait. */
      network: z
        .object({
          sentBytes: z.number(),
          receivedBytes: z.number().default(0),
          heldTimes: z.int(),
          heldMs: z.number(),
        })
        .default({ sentBytes: 0, receivedBytes: 0, heldTimes: 0, heldMs: 0 }),
      refused: Refused.default({ connections: 0, streams: 0, frames: 0 }),
      /** Of the files of the DRVM, read from the disk and written to it since it started, while it was the primary. */
      disk: DiskCounters.default({ readBytes: 0, writtenBytes: 0, operations: 0 }),
      /** For how long its disk rate has made programs wait. */
      diskHeldMs: z.number().optional(),
      /** Messages since it started, and the latency of its requests of late. */
      ipc: z.object({ messages: z.number(), latencyUs: z.number() }).optional(),
      /** The primary, as this container knows it. */
      home: HomePlace.default({ index: 0, epoch: 0 }),
      /** Reported by the primary of a replicated DRVM: its in-sync replicas, and how many there should be. */
      followers: z
        .object({
          wanted: z.int(),
          indexes: z.array(z.int()),
          /** Why the latest attempt to have one more came to nothing. */
          detail: z.string(),
          /** The latest one to catch up: how much of the primary's state had to be sent to it. */
          copied: z.object({ sentBytes: z.number(), usedBytes: z.number() }).nullable().default(null),
          quorum: Quorum,
        })
        .optional(),
    }),
  },
} as const satisfies ContainerContracts;

/** A container of release 0.5.0 lists one problem per missing link in `detail`. That case can go when no rolling upgrade starts there. */
export function lacksOnlyLinks(status: {
  lacksOnlyLinks?: boolean;
  detail: string;
  links: readonly { state: string }[];
}): boolean {
  const missing = status.links.filter(({ state }) => state === 'down');
  return status.lacksOnlyLinks ?? status.detail.split('; ').length === missing.length;
}

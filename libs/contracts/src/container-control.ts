/**
 * What an agent and a container say to each other over the container's control socket (RpcPeer on a Unix socket,
 * frames prefixed with their u32 length). Calls from the API for a DRVM come this way too, by `container.call`.
 *
 * Where a call is about the whole DRVM (processes, files) it is made to the container on the DRVM's *primary* node,
 * which holds PM, VFS and TTY.
 */

import { z } from 'zod';
import { AttachmentMethods } from './attachment.js';
import { ArchiveMethods } from './backups.js';
import { ConsoleMethods } from './container-consoles.js';
import { FileMethods } from './container-files.js';
import { ProcessMethods } from './container-processes.js';
import { ContainerSpec } from './container-spec.js';
import { StatusMethods } from './container-status.js';
import { LinkTicket } from './direct-link.js';
import { FileTreeMethods } from './file-tree.js';
import { JobMethods } from './job-queue.js';
import type { ContainerContracts } from './method-contract.js';
import { PeopleMethods } from './people.js';
import { PortMethods } from './port-forward.js';
import { ProjectFolderMethods } from './project-folders.js';
import { ServiceMethods } from './services.js';
import { SuspendMethods } from './suspension.js';
import { StreamMethods } from './task-streams.js';
import { GuestMethods } from './vm.js';

export const HomeMoveResult = z.object({
  /** What the next specs are to say: `home` and `homeEpoch`. */
  home: z.int(),
  homeEpoch: z.int(),
  /** Copied over the link, files and state together. */
  bytes: z.number(),
  files: z.int(),
  /** For so long no system call was served. */
  pauseMs: z.number(),
  totalMs: z.number(),
  /** Copies made while everything ran, and the last one. */
  rounds: z.int(),
});
export type HomeMoveResult = z.infer<typeof HomeMoveResult>;

export const MemoryShiftState = z.enum(['working', 'granted', 'refused']);
export type MemoryShiftState = z.infer<typeof MemoryShiftState>;

/** Methods of a container. method-contract.ts explains `policy` and `tags`. */
export const ContainerMethods = {
  /**
   * A newer spec: other peers or limits, at once and without a restart. An older one changes nothing. Refused as a whole
   * (StateConflict) when guests use more memory, or files more disk, than it allows, and when a node that it
   * leaves out still has processes or is the primary.
   */
  'container.update': {
    policy: { rights: 'api', retry: 'safe', route: 'container' },
    params: ContainerSpec,
    result: z.object({}),
  },
  /** Opens a direct link, and returns when it stands. */
  'container.connect': {
    policy: { rights: 'api', retry: 'unsafe', route: 'container' },
    params: LinkTicket,
    result: z.object({}),
  },
  /** Ends guests (SIGTERM, then SIGKILL after graceMs), flushes the file system, responds, exits. */
  'container.stop': {
    policy: { rights: 'api', retry: 'unsafe', route: 'container' },
    params: z.object({
      graceMs: z.number(),
      /** Only this node is stopping, not the DRVM. */
      isAlone: z.boolean().optional(),
    }),
    result: z.object({}),
  },
  /**
   * Makes container `to` the primary: the files, the process table, open files and output move there while programs run,
   * with a short pause at the end. Refused or failed, all stays where it is. The same key twice gives the same result;
   * asked for the container that is the primary already, it does nothing.
   */
  'home.move': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'waits'],
    params: z.object({ to: z.int().min(0).max(1023), requestKey: z.string().max(200) }),
    result: HomeMoveResult,
  },
  /** What the files of a DRVM in a storage pool take, measured anew unless that takes long. */
  'pool.usage': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({}),
    result: z.object({ usedBytes: z.number() }),
  },
  /**
   * Copies the disk `from` onto `to` (both NODE/NAME) while it is in use; when that is done, and it is asked again, who
   * uses `from` goes on with the bytes at `to`, and `to` has the old ones. It goes on by itself; asked again it says how far it is.
   * Character devices are exchanged in the same way, without the copy.
   */
  'device.move': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'deviceMoves' },
    params: z.object({ from: z.string().max(200), to: z.string().max(200) }),
    result: z.object({ copiedBytes: z.number(), sizeBytes: z.number(), isDone: z.boolean() }),
  },
  /** Responds to the event `memory.wanted`, first with `working`. `isAwaited` false: the request is outdated. */
  'memory.answer': {
    policy: { rights: 'api', retry: 'safe', route: 'primary' },
    tags: ['routine'],
    params: z.object({ id: z.string().max(100), state: MemoryShiftState }),
    result: z.object({ isAwaited: z.boolean() }),
  },
  ...StatusMethods,
  ...ProcessMethods,
  ...ConsoleMethods,
  ...FileMethods,
  ...AttachmentMethods,
  ...SuspendMethods,
  ...PortMethods,
  ...StreamMethods,
  ...JobMethods,
  ...ServiceMethods,
  ...PeopleMethods,
  ...ProjectFolderMethods,
  ...GuestMethods,
  ...FileTreeMethods,
  ...ArchiveMethods,
} as const satisfies ContainerContracts;
export type ContainerMethod = keyof typeof ContainerMethods;

/** What a container asks of its agent over the same socket. */
export const AgentServices = {
  /**
   * Body: a WebAssembly module. Result's body: the module instrumented for migration (fuel, safe points, asyncify).
   * Runs in a process of its own with limits of its own. Errors: NotWebAssembly, UnsupportedModule, Timeout.
   */
  'loader.instrument': { params: z.object({ sha256: z.string() }), result: z.object({ sha256: z.string() }) },
} as const;

/** The events that a container sends to the API. */

import { z } from 'zod';
import { StorageVersion } from './storage.js';

/** One-way, container → agent → API. */
export const ContainerEvent = z.object({
  kind: z.enum([
    'process.started',
    'process.exited',
    'process.limited',
    'process.restarted',
    'process.recovered',
    'process.unprotected',
    'process.protected',
    'process.migrated',
    'process.migration-failed',
    'process.at-risk',
    /** For the API alone, which responds with `memory.answer`. Data: `id`, and the `bytes` that the process wants. */
    'memory.wanted',
    /** For the API alone, which mails its text. Data: `user`, `subject`, `submittedAt` in ms, and `personId` if it is known. */
    'job.mail',
    /** For the API alone, which responds with `job.answerHistory`. Data: `id`, and a `HistoryQuery` as JSON in `query`. */
    'job.history-wanted',
    /** For the API alone, which audits it: a manager has acted on the work of another person. Data: `by`, `action`, `owner` and `subject`. */
    'account.overridden',
    /** For the API alone, which checks the health of the event's node: jobs have failed quickly there. */
    'node.check-wanted',
    /** For the API alone: `scontrol update` of the event's node. Data: `personId`, and a `reason` unless it is to be uncordoned. */
    'node.cordon-wanted',
    'guest.power-cut',
    'guest.powered-off',
    'guest.not-frozen',
    'peer.lost',
    'peer.back',
    'system.restarted',
    'system.suspended',
    'system.resumed',
    'system.resume-failed',
    'server.restarted',
    'home.moved',
    'storage.closed',
    'storage.damaged',
    'storage.lost',
    'storage.recovered',
    'storage.repaired',
    'device.plugged',
    'device.unplugged',
  ]),
  drvmId: z.string(),
  pid: z.int().nullable(),
  node: z.string(),
  text: z.string(),
  /** Of `home.moved`, when the former primary was lost and will not respond again: the epoch of the new one. */
  takeoverEpoch: z.int().optional(),
  /** Of `system.resume-failed`: the image is gone for good. */
  isImageLost: z.boolean().optional(),
  /** Of `storage.closed`, which is for the API alone: no heartbeat carries the last version of a DRVM that stops. */
  storageVersion: StorageVersion.optional(),
  /** What of `EVENT_DATA` its kind has besides the pid. */
  data: z.record(z.string(), z.union([z.string(), z.number()])).optional(),
  at: z.string(),
  /** Its receiver had not confirmed it, and may have it already. */
  isResent: z.boolean().optional(),
});
export type ContainerEvent = z.infer<typeof ContainerEvent>;

/** A call from the sender of ContainerEvents. Its receiver responds when it has handled all earlier ones. */
export const CONFIRM_EVENTS = 'events.confirm';

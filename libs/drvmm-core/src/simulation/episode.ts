import { GroupService } from '../coordination/group-service.js';
import { LockService } from '../coordination/lock-service.js';
import { DeviceBackEnd } from '../devices/device-back-end.js';
import { DeviceRegistry } from '../devices/device-registry.js';
import { MigrationCoordinator } from '../migration/coordinator.js';
import { LoadBoard } from '../sensing/load-board.js';
import { LinkSession } from '../transport/link-session.js';
import { SendGate } from '../transport/send-gate.js';
import type { FaultKind } from './faults.js';

/** The classes that episodes run. A mutation replaces one of them. */
export const EPISODE_CORES = {
  DeviceBackEnd,
  DeviceRegistry,
  GroupService,
  LinkSession,
  LoadBoard,
  LockService,
  MigrationCoordinator,
  SendGate,
};
export type EpisodeCores = typeof EPISODE_CORES;

/**
 * A short run of one protocol in a world of its own: first under those of the faults that can befall it, then in calm.
 * @returns how often things happened, by name.
 * @throws Error that names the broken promise.
 */
export type Episode = (
  seed: number,
  faults: readonly FaultKind[],
  cores?: EpisodeCores,
) => Record<string, number>;

/** For code that uses promises. They settle between two steps, so a seed still repeats the run. */
export type AsyncEpisode = (...args: Parameters<Episode>) => Promise<ReturnType<Episode>>;

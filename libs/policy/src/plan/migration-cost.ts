import { NO_PRE_COPY } from '@drvs/contracts';
import type { MigrationModel } from '../planner-policy.js';
import type { DrvmRecord, ProcessRecord } from '../snapshot/cluster-snapshot.js';

const MIB = 1 << 20;

export interface MigrationCost {
  bytes: number;
  pauseMs: number;
  seconds: number;
  /** vCPU seconds that are lost: copying at both ends, and the work that pauses. */
  coreSeconds: number;
}

/** The model with the pause of this DRVM's kind. */
export const modelFor = (
  drvm: Pick<DrvmRecord, 'pauseCost'> | undefined,
  model: MigrationModel,
): MigrationModel => (drvm?.pauseCost ? { ...model, ...drvm.pauseCost } : model);

/** A job needs room for its reservation, but a move sends only the memory in use. */
export const sentBytesOf = ({ imageBytes, usedBytes = imageBytes }: ProcessRecord): number => usedBytes;

/**
 * What it costs to move images of these sizes one after another over one stream. A small image is sent while its
 * process pauses; a larger one is sent beforehand, and the pause is that of what changed meanwhile.
 */
export function migrationCost(
  imageBytes: readonly number[],
  stateBytes: number,
  cpuMilli: number,
  model: MigrationModel,
): MigrationCost {
  let bytes = stateBytes;
  let pauseMs = 0;
  for (const image of imageBytes) {
    bytes += image;
    pauseMs += model.pauseMsFixed + model.pauseMsPerMiB * Math.min(image / MIB, model.preCopyFromMiB);
  }
  const transferSeconds = (bytes * 8) / (model.streamMbps * 1e6) + model.fixedSeconds;
  // Saving and restoring a whole task can take longer than sending it.
  const seconds =
    model.preCopyFromMiB === NO_PRE_COPY ? Math.max(transferSeconds, pauseMs / 1000) : transferSeconds;
  const working = cpuMilli / 1000;
  const meanPauseSeconds = imageBytes.length === 0 ? 0 : pauseMs / 1000 / imageBytes.length;
  return {
    bytes,
    pauseMs: Math.round(pauseMs * 10) / 10,
    seconds: Math.round(seconds * 1000) / 1000,
    coreSeconds: (bytes / (MIB * 1024)) * model.coreSecondsPerGiB + working * meanPauseSeconds,
  };
}

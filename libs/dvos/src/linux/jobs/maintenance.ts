import type { ContainerPeer, JobRequest } from '@drvs/contracts';

/** What a job without a time limit is taken to need. Otherwise a weekly maintenance would keep it waiting for ever. */
const UNLIMITED_MS = 86_400_000;

/** The nodes whose scheduled drain a job would hold up: it has a GPU, so it cannot move, and it may still run then. */
export function nodesDueBefore(
  peers: readonly Pick<ContainerPeer, 'nodeName' | 'maintenanceAt'>[],
  { gpus, gpusPerRank }: JobRequest,
  limitMs: number,
  now: number,
): string[] {
  if (!gpus && !gpusPerRank) return [];
  const endsAt = now + (Number.isFinite(limitMs) ? limitMs : UNLIMITED_MS);
  return peers.flatMap(({ nodeName, maintenanceAt }) =>
    maintenanceAt !== undefined && maintenanceAt < endsAt ? nodeName : [],
  );
}

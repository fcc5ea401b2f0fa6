import type { ContainerPeer } from '@drvs/contracts';

/** What a job without a time limit is taken to need. Otherwise a weekly maintenance would keep it waiting for ever. */
const UNLIMITED_MS = 86_400_000;

/** The nodes whose scheduled drain a job with a GPU would hold up: it cannot move, and it may still run then. */
export function nodesDueBefore(
  peers: readonly Pick<ContainerPeer, 'nodeName' | 'maintenanceAt'>[],
  limitMs: number,
  now: number,
): string[] {
  const endsAt = now + (Number.isFinite(limitMs) ? limitMs : UNLIMITED_MS);
  return peers.flatMap(({ nodeName, maintenanceAt }) =>
    maintenanceAt !== undefined && maintenanceAt < endsAt ? nodeName : [],
  );
}

import { areNeighbours, canUpgrade, compareReleases, DrvsError, FIRST_RELEASE, msg } from '@drvs/contracts';
import { z } from 'zod';

const Reported = z.object({ agentVersion: z.string() });

/**
 * Why the API does not work with an agent of this version; null if it does.
 * @param inventory the last one that the node has reported under its present enrolment
 */
export function versionRefusal(
  node: string,
  agent: string,
  api: string,
  inventory?: unknown,
): DrvsError | null {
  const before = Reported.safeParse(inventory).data?.agentVersion;
  // Later agents refuse a newer data folder themselves.
  if (agent === FIRST_RELEASE && before !== undefined && compareReleases(agent, before) < 0) {
    return new DrvsError(
      'StateConflict',
      msg`the agent of ${node} has version ${agent}, which cannot read the data that ${before} has written there`,
      { hint: msg`Install ${before} again. The files are intact, even if the old agent calls them damaged.` },
    );
  }
  if (canUpgrade(agent, api) || areNeighbours(agent, api)) return null;
  return compareReleases(agent, api) < 0
    ? new DrvsError(
        'StateConflict',
        msg`the agent of ${node} has version ${agent}, too old for the API's ${api}`,
        {
          hint: 'Upgrade the agent, one release at a time. Its containers keep running meanwhile.',
        },
      )
    : new DrvsError(
        'StateConflict',
        msg`the agent of ${node} has version ${agent}, too new for the API's ${api}`,
        {
          hint: 'Upgrade the API first, one release at a time. The containers of the node keep running meanwhile.',
        },
      );
}

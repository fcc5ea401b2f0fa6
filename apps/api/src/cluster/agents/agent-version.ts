import { areNeighbours, DrvsError, isTooOld, msg, releaseBefore } from '@drvs/contracts';

/** Why the API does not work with an agent of this version; null if it does. */
export function versionRefusal(node: string, agent: string, api: string): DrvsError | null {
  if (areNeighbours(agent, api)) return null;
  return isTooOld(agent, api)
    ? new DrvsError(
        'StateConflict',
        msg`the agent of ${node} has version ${agent}, too old for the API's ${api}`,
        {
          hint: msg`Install ${api} on the node. If it runs containers older than ${releaseBefore(api)}, end them first with \`drvs-agent stop-containers\`.`,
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

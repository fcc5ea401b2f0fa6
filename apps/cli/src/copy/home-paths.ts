/** As with scp, `DRVM:` and `DRVM:path` name one's own home and a path in it. */
import { posix } from 'node:path';
import { capabilitiesOf } from '@drvs/contracts';
import type { ApiClient } from '../api/client.js';
import { Failure, usage } from '../failure.js';

/** Makes a path of one DRVM absolute. */
export type PathResolver = (path: string) => Promise<string>;

/** It asks for the home once, and only if a path needs it */
export function pathResolver(api: ApiClient, drvm: string): PathResolver {
  let home: Promise<string> | undefined;
  return async (path) => {
    if (path.startsWith('/')) return path;
    home ??= ownHome(api, drvm);
    return posix.join(await home, path.replace(/^~(\/|$)/, ''));
  };
}

async function ownHome(api: ApiClient, drvm: string): Promise<string> {
  const { dvos, accounts } = await api.get('/drvms/{drvm}', { drvm });
  const { logins, filesRoot } = capabilitiesOf(dvos);
  if (!logins) throw usage(`a path in a ${dvos} DRVM must be absolute`, `Write ${drvm}:/PATH.`);
  if (!accounts) return filesRoot;
  // A person's first request for a file creates their account.
  await api.get('/drvms/{drvm}/files', { drvm, query: { path: filesRoot, stat: true } });
  const own = (await api.get('/drvms/{drvm}/accounts', { drvm })).items.find(({ isOwn }) => isOwn);
  if (own) return own.home;
  throw new Failure('NotFound', `you have no home in ${drvm}, which you may only view`, {
    hint: `Write the whole path, such as ${drvm}:/home/shared.`,
  });
}

/**
 * The process of root that serves the files of one DRVM with personal accounts, which its supervisor cannot open.
 * A method of the file API runs with the ids of its person. Backups run as root.
 */

import { ContainerMethod, DrvsError, hostUidOf, RpcHandler, TASK_UID } from '@drvs/contracts';
import { parseParameters } from '../../driver/methods.js';
import { HomeArchives, RECOVER } from './home-archives.js';
import { APPEND, homeFileMethods } from './home-files.js';
import { HomeRequest } from './home-server.js';
import { HomeUsage } from './home-usage.js';
import { peerOver } from './offline-files.js';
import { PoolAccess } from './pool-access.js';

const [folder, number, siteView] = [process.argv[2]!, Number(process.argv[3]), process.argv[4]];
const [firstUid, gid] = [hostUidOf({ number }, 0), hostUidOf({ number }, TASK_UID)];
let limitGiB = 0;
const access = new PoolAccess(folder, () => process.exit(1));
const usage = new HomeUsage(access, folder, () => limitGiB);
const archives = new HomeArchives(
  { folder, owner: gid, firstUid, hasSiteAccounts: Boolean(siteView) },
  access,
  usage,
);
const peer = peerOver(process);

process.setgroups!([]);
// The parents of the pool may be closed to people.
process.chdir(siteView || folder);
process.on('disconnect', () => process.exit());

peer.handle('call', async (request, context) => {
  const { method, params, ids, homeGiB } = request as HomeRequest;
  limitGiB = homeGiB;
  if (method === RECOVER) return archives.recover().then(() => ({}));
  const methods =
    ids === undefined ? archives.methods : homeFileMethods({ folder: '.', owner: gid }, access, ids);
  if (!Object.hasOwn(methods, method))
    throw new DrvsError('NotFound', `the file server has no method ${method}`);
  const parsed = parseParameters(method === APPEND ? 'file.stat' : (method as ContainerMethod), params);
  return (methods as unknown as Record<string, RpcHandler>)[method]!(parsed, context);
});

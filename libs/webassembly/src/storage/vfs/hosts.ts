/** Names of hosts. */

import { ENOENT, OK } from '../../abi/statuses.js';
import { ADDRESS, FILE_REGULAR } from '../../abi/vfs-calls.js';
import { parseAddress } from '../../sockets/addresses.js';
import { FOLLOW, UNCONFINED } from './path.js';
import { readContent } from './read-write.js';
import type { VfsCall, VfsState } from './state.js';

const MAX_HOSTS_BYTES = 65_536;

/** `localhost`, a node of the DRVM, or what /etc/hosts has; what is outside, the node where the caller is asks its host for. */
export const resolve: VfsCall = (vfs, _process, _request, data) => {
  const name = Buffer.from(data).toString('utf8').toLowerCase();
  const address = vfs.sockets.addressOf(name) ?? addressIn(hostsFile(vfs), name);
  if (address === undefined) return ENOENT;
  vfs.reply.words[ADDRESS] = address;
  return OK;
};

function hostsFile(vfs: VfsState): string {
  const { tree, lookup } = vfs;
  if (lookup.run(tree.root, tree.root, '/etc/hosts', FOLLOW | UNCONFINED) !== OK) return '';
  const { inode } = lookup;
  if (inode === null || inode.kind !== FILE_REGULAR) return '';
  const content = new Uint8Array(Math.min(inode.size, MAX_HOSTS_BYTES));
  return readContent(vfs, inode, 0, content) === OK ? Buffer.from(content).toString('utf8') : '';
}

function addressIn(hosts: string, name: string): number | undefined {
  for (const line of hosts.split('\n')) {
    const [address = '', ...names] = line.replace(/#.*/, '').trim().toLowerCase().split(/\s+/);
    if (names.includes(name)) return parseAddress(address);
  }
  return undefined;
}

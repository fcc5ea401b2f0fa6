/** An outbound connection has the address of the node where it was opened, so a drain of that node would end it, unless the DRVM has an address of its own. */

import { DrvsError, type Localizable, msg, taskAddress } from '@drvs/contracts';
import { poll, within } from '@drvs/drvmm-core/async';
import type { Params } from '../../driver/methods.js';
import { connectedOutside, externalPeers } from '../../host/network/external-peers.js';
import { GuestFiles } from '../agent/guest-files.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import type { Slices } from './slices.js';

/** Most connections are short. */
const WAIT_MS = 15_000;
const AGENT_MS = 10_000;
const TABLE = '/.drvs/connections';
const MAX_TABLE_BYTES = 2 ** 20;

async function askAgent({ agent, record }: Guest): Promise<{ peer?: string }> {
  await agent.runScript(`umask 22; grep -h ' 01 ' /proc/net/tcp /proc/net/tcp6 >${TABLE} || :`);
  const table = await new GuestFiles(agent).read(TABLE, 0, MAX_TABLE_BYTES);
  return { peer: externalPeers(table.toString('latin1'), taskAddress(record.number))[0] };
}

function cannotMove({ name }: Guest, to: string, why: Localizable, hint?: Localizable | string): DrvsError {
  return new DrvsError('MigrationFailed', msg`${name} cannot move to ${to}: ${why}`, {
    hint:
      hint ?? msg`Try again later, or suspend the DRVM, which ends that connection and keeps its programs.`,
  });
}

/** The guest's own table is exact. Without an agent, its node tells. @throws DrvsError MigrationFailed if neither can */
async function findPeer(slices: Slices, guest: Guest, to: string): Promise<string | undefined> {
  const told =
    guest.isUsable &&
    (await within(
      AGENT_MS,
      askAgent(guest).catch(() => undefined),
    ));
  if (told) return told.peer;
  const { qemu, startedAt } = guest.instance;
  const params = { slot: guest.record.number, uptimeSeconds: (Date.now() - startedAt) / 1_000 };
  try {
    return (await slices.call(qemu.index, 'vm.findPeer', params)).peer;
  } catch (cause) {
    const { texts } = DrvsError.from(cause);
    const why = msg`${slices.nameOf(qemu.index)} cannot check it for outbound connections: ${texts.message}`;
    throw cannotMove(guest, to, why, texts.hint);
  }
}

/** @throws DrvsError MigrationFailed if that pid is a guest, and keeps such a connection open */
export async function awaitDisconnected(
  { deps, running, slices }: Guests,
  { pid, to }: Params<'process.migrate'>,
): Promise<void> {
  const { network, site } = deps.spec();
  const guest = running.find(
    ({ record, instance }) => record.number === pid && slices.nameOf(instance.qemu.index) !== to,
  );
  if (!guest || network?.address || ![network, site].some((grant) => grant?.outbound.length)) return;
  let peer: string | undefined;
  const isDisconnected = async (): Promise<boolean> => {
    peer = await findPeer(slices, guest, to);
    return peer === undefined;
  };
  if (await poll(isDisconnected, { timeoutMs: WAIT_MS, intervalMs: 1_000, signal: deps.signal })) return;
  throw cannotMove(guest, to, connectedOutside(peer!));
}

/** Guests and their remote memory as users and planners see them. */

import {
  type GuestRow,
  type Localizable,
  msg,
  type ProcessRow,
  taskAddress,
  textFields,
} from '@drvs/contracts';
import { diskSizesOf, type InstancePart, partsOf } from '../record.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { isExposed } from './remote-memory.js';

/** A guest's pid is its number. Then come the copies of its remote memory, and then tasks. */
const FIRST_COPY_PID = 21;
export const LAST_RESERVED_PID = 100;

interface Part extends InstancePart {
  pid: number;
  guest: Guest;
  command: string;
}

export const listParts = ({ running }: Guests): Part[] =>
  running.flatMap((guest) => {
    const copies = guest.instance.shares.flatMap((share) => share.copies);
    return partsOf(guest.instance).map((part, nth) => ({
      ...part,
      guest,
      pid: nth === 0 ? guest.record.number : FIRST_COPY_PID + copies.indexOf(part.jail),
      command: nth === 0 ? `[${guest.name}]` : `[memory of ${guest.name}]`,
    }));
  });

export const partRows = (guests: Guests): ProcessRow[] =>
  listParts(guests).map(({ pid, guest, jail, chargedMiB, command, share }) => ({
    pid,
    ppid: 0,
    node: guests.slices.peers.nameOf(jail.index),
    state:
      guest.moving === jail.name ? 'migrating' : guests.slices.peers.isUp(jail.index) ? 'running' : 'waiting',
    cpuMs: Math.round(guests.jails.get(jail.index)?.find(({ name }) => name === jail.name)?.cpuMs ?? 0),
    memoryBytes: chargedMiB * 2 ** 20,
    command,
    endpoint: 0,
    startedAt: new Date(guest.instance.startedAt).toISOString(),
    exitCode: null,
    signal: null,
    // The primary's slice cannot leave either, so plans need not try.
    ...(jail.index === guests.slices.peers.self &&
      guest.relayed.obstacle &&
      textFields('pinned', guest.relayed.obstacle)),
    // Copies that share a node already may move together.
    ...(share?.copies[1] &&
      !isExposed(share) && { replicaGroup: `memory-${guest.instance.shares.indexOf(share)}` }),
  }));

/** What makes the DRVM degraded. */
export function troubleOf({ state, problem, record }: Guest): Localizable {
  if (problem !== null) return problem;
  if (state === 'unreachable') return 'its agent does not respond; see its serial console';
  return record.instance?.shares.some(isExposed) ? 'some of its remote memory is on one node only' : '';
}

const warningFields = (text: Localizable | undefined) =>
  text === undefined ? {} : textFields('warning', text);

function unusedSetting({
  name,
  record,
  hasAgent,
  hasBooted,
  lacksCloudInit,
}: Guest): Localizable | undefined {
  const isWithoutAgent = hasBooted && !hasAgent;
  if (record.instance?.hardware?.hasUserData && (lacksCloudInit || isWithoutAgent))
    return msg`${name} has no cloud-init, so its user data was not applied`;
  if (record.instance?.shares.length && isWithoutAgent)
    return msg`${name} has no agent, so it uses its remote memory only if you run mkswap and swapon on the disks drvs-memory-N at each boot`;
  return undefined;
}

export function guestRow({ slices }: Guests, guest: Guest): GuestRow {
  const { number, instance } = guest.record;
  const diskBytes = diskSizesOf(guest.record).reduce((sum, bytes) => sum + bytes, 0);
  return {
    name: guest.name,
    state: guest.state,
    detail: String(troubleOf(guest)),
    node: instance ? slices.peers.nameOf(instance.qemu.index) : null,
    address: taskAddress(number),
    accelerator: instance?.accelerator ?? null,
    cpus: instance?.cpus ?? 0,
    localMemoryMiB: instance?.memoryMiB ?? 0,
    remoteMemoryMiB: instance?.shares.reduce((sum, { sizeMiB }) => sum + sizeMiB, 0) ?? 0,
    pagingBytesPerSecond: instance ? guest.pagingBytesPerSecond : 0,
    diskGiB: Number((diskBytes / 2 ** 30).toFixed(2)),
    hasAgent: guest.hasAgent,
    ...warningFields(guest.warning ?? unusedSetting(guest)),
  };
}

/** Why the DRVM is degraded or not ready. */
export function troublesOf(guests: Guests): Localizable[] {
  if (guests.isHeld) return [];
  const troubles = guests.all.flatMap((guest) =>
    troubleOf(guest) ? msg`${guest.name}: ${troubleOf(guest)}` : [],
  );
  return troubles.length > 0 || guests.isReady ? troubles : ['its guests are starting'];
}

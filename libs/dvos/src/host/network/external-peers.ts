import { type Localizable, msg } from '@drvs/contracts';

const ESTABLISHED = /^ *\d+: \w*(\w{8}):\w{4} (?:0{16}FFFF0000)?(\w{8}):(\w{4}) 01 /gm;
/** The first 256 addresses of the private network are the slices' own, and lead outside. */
const INSIDE = /^(127|198\.18\.[1-9]\d*)\./;

const addressOf = (hex: string): string => Buffer.from(hex, 'hex').reverse().join('.');

/**
 * @param table as /proc/net/tcp or tcp6 on a little-endian host. Tasks have no IPv6 route.
 * @param from only the connections with this local address
 */
export function externalPeers(table: string, from?: string): string[] {
  return [...table.matchAll(ESTABLISHED)].flatMap(([, local, remote, port]) =>
    INSIDE.test(addressOf(remote!)) || (from !== undefined && from !== addressOf(local!))
      ? []
      : `${addressOf(remote!)}:${Number.parseInt(port!, 16)}`,
  );
}

/** The remote addresses of the established connections in such a table. */
export const peerAddresses = (table: string): string[] => [
  ...new Set(table.matchAll(ESTABLISHED).map(([, , remote]) => addressOf(remote!))),
];

export interface TcpSocket {
  /** Both its ends. */
  readonly key: string;
  /** The kernel's number, from include/net/tcp_states.h. */
  readonly state: number;
  readonly peer: string;
  readonly isPeerInside: boolean;
  /** Of the oldest segment that is not acknowledged. */
  readonly retransmissions: number;
  /** No process has it open. */
  readonly isOrphan: boolean;
}

const SOCKET = /^ *\d+: (\w+:\w{4} \w*(\w{8}):(\w{4})) (\w\w) \S+ \S+ (\w{8}) +\d+ +\d+ (\d+)/gm;

/** All sockets in such a table. */
export const socketsIn = (table: string): TcpSocket[] =>
  [...table.matchAll(SOCKET)].map(([, key, remote, port, state, retransmissions, inode]) => ({
    key: key!,
    state: Number.parseInt(state!, 16),
    peer: `${addressOf(remote!)}:${Number.parseInt(port!, 16)}`,
    isPeerInside: INSIDE.test(addressOf(remote!)),
    retransmissions: Number.parseInt(retransmissions!, 16),
    isOrphan: inode === '0',
  }));

export const connectedOutside = (peer: string): Localizable =>
  msg`it is connected to ${peer}, outside the DRVM; it can move once that connection is closed`;

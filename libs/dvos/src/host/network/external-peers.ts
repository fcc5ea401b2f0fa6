import { type Localizable, msg } from '@drvs/contracts';

const ESTABLISHED = 1;
/** The first 256 addresses of the private network are the slices' own, and lead outside. */
const INSIDE = /^(127|198\.18\.[1-9]\d*)\./;
const IPV4 = /^(?:0{16}FFFF0000)?(\w{8})$/;

/** Tasks have no IPv6 route, so any other address than an IPv4 one is the task's own. */
const addressOf = (hex: string): string =>
  Buffer.from(IPV4.exec(hex)?.[1] ?? '0100007F', 'hex')
    .reverse()
    .join('.');

export interface TcpSocket {
  /** Both its ends. */
  readonly key: string;
  /** The kernel's number, from include/net/tcp_states.h. */
  readonly state: number;
  readonly localAddress: string;
  readonly peerAddress: string;
  /** With its port. */
  readonly peer: string;
  readonly isPeerInside: boolean;
  /** Of the oldest segment that is not acknowledged. */
  readonly retransmissions: number;
  /** No process has it open. */
  readonly isOrphan: boolean;
}

const SOCKET = /^ *\d+: ((\w+):\w{4} (\w+):(\w{4})) (\w\w) \S+ \S+ (\w{8}) +\d+ +\d+ (\d+)/gm;

/** @param table as /proc/net/tcp or tcp6 on a little-endian host */
export const socketsIn = (table: string): TcpSocket[] =>
  [...table.matchAll(SOCKET)].map(([, key, local, remote, port, state, retransmissions, inode]) => ({
    key: key!,
    state: Number.parseInt(state!, 16),
    localAddress: addressOf(local!),
    peerAddress: addressOf(remote!),
    peer: `${addressOf(remote!)}:${Number.parseInt(port!, 16)}`,
    isPeerInside: INSIDE.test(addressOf(remote!)),
    retransmissions: Number.parseInt(retransmissions!, 16),
    isOrphan: inode === '0',
  }));

const establishedIn = (table: string): TcpSocket[] =>
  socketsIn(table).filter(({ state }) => state === ESTABLISHED);

/** @param from only the connections with this local address */
export const externalPeers = (table: string, from?: string): string[] =>
  establishedIn(table)
    .filter(({ isPeerInside, localAddress }) => !isPeerInside && (from ?? localAddress) === localAddress)
    .map(({ peer }) => peer);

/** The remote addresses of the established connections. */
export const peerAddresses = (table: string): string[] => [
  ...new Set(establishedIn(table).map(({ peerAddress }) => peerAddress)),
];

export const connectedOutside = (peer: string): Localizable =>
  msg`it is connected to ${peer}, outside the DRVM; it can move once that connection is closed`;

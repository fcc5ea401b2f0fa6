/**
 * CRIU saves only the sockets that a process has open. A closed one may still be delivering its data and its end, and a handshake may
 * be half done. So a task's connections settle before its link is cut, and a dump that has missed a closed one is undone.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { socketsIn, type TcpSocket } from '../../../host/network/external-peers.js';
import { pinnedError, tcpTableOf } from './obstacles.js';

const STATE = { synReceived: 3, finWait1: 4, lastAck: 9, listening: 10, closing: 11 };
const DELIVERING = [STATE.finWait1, STATE.lastAck, STATE.closing];
/** A client that is moving too is back within this time. */
const SETTLE_MS = 3_000;
/** A short request ends within this time, and the table then stays the same. */
const QUIET_MS = 50;
/** New connections wait until the link is cut. */
const HOLD_MS = SETTLE_MS + 500;
/** A public server always has some clients that have vanished. They must not keep it on its node. */
const MIN_UNANSWERED = 3;

const socketsOf = async (pid: number): Promise<TcpSocket[]> => socketsIn(await tcpTableOf(pid));
const isDelivering = ({ isOrphan, state }: TcpSocket): boolean => isOrphan && DELIVERING.includes(state);
const isAbandoned = ({ isPeerInside, retransmissions }: TcpSocket): boolean =>
  !isPeerInside && retransmissions >= MIN_UNANSWERED;

/** Changes while connections are being opened or closed. */
const markOf = (sockets: readonly TcpSocket[]): string =>
  sockets.flatMap(({ key, state, isOrphan }) => (isOrphan && state !== STATE.synReceived ? [] : key)).join();

/**
 * While the task runs, just before its link is cut.
 * @param pid of any of its processes, on the host
 * @param holdNewConnections drops requests for connections to the task for so many ms; their clients repeat them
 * @returns the keys of the closed sockets that may be lost. @throws DrvsError with `details.pinned`
 */
export async function settleConnections(
  pid: number,
  holdNewConnections: (ms: number) => Promise<void>,
): Promise<Set<string>> {
  let sockets = await socketsOf(pid);
  let isQuiet = !sockets.some(({ state }) => state === STATE.listening);
  if (!isQuiet) await holdNewConnections(HOLD_MS);
  const deadline = new Deadline(SETTLE_MS);
  const isAwaited = (socket: TcpSocket): boolean => isDelivering(socket) && !isAbandoned(socket);
  while ((!isQuiet || sockets.some(isAwaited)) && !deadline.hasPassed) {
    await sleep(QUIET_MS);
    const before = markOf(sockets);
    sockets = await socketsOf(pid);
    isQuiet ||= markOf(sockets) === before;
  }
  const abandoned = new Set(sockets.filter(isAbandoned).map(({ key }) => key));
  refuseDelivering(sockets, abandoned);
  return abandoned;
}

/** While the saved task is held. It has run on for a moment after the cut. @throws DrvsError with `details.pinned` */
export async function requireDelivered(pid: number, abandoned: ReadonlySet<string>): Promise<void> {
  refuseDelivering(await socketsOf(pid), abandoned);
}

function refuseDelivering(sockets: readonly TcpSocket[], abandoned: ReadonlySet<string>): void {
  const socket = sockets.find((each) => isDelivering(each) && !abandoned.has(each.key));
  if (socket)
    throw pinnedError(
      msg`${socket.peer} has not yet received all that it sent on a closed connection; it can move once that has arrived`,
    );
}

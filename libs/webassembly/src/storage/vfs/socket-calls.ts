/** socket, bind, listen, connect, accept, their names, datagrams (BSD's calls, as MINIX's sdev.c has them). */
import { type Message, SUSPENDED } from '@drvs/drvmm-core';
import { BLOCK_BYTES, MAX_BACKLOG, MAX_DATAGRAM_BYTES, MAX_SOCKETS } from '../../abi/file-limits.js';
import {
  EAFNOSUPPORT,
  EAGAIN,
  ECONNREFUSED,
  EINVAL,
  EISCONN,
  EMFILE,
  EMSGSIZE,
  ENETUNREACH,
  ENFILE,
  ENOTCONN,
  ENOTSOCK,
  ENOTSUP,
  EPROTONOSUPPORT,
  OK,
} from '../../abi/statuses.js';
import * as calls from '../../abi/vfs-calls.js';
import { isLoopback, LOOPBACK, nodeOfAddress } from '../../sockets/addresses.js';
import { NOWHERE } from '../../sockets/stream-end.js';
import { BufferedEnd } from './buffered-connection.js';
import { type Descriptor, Filp, type ProcessFiles } from './filedes.js';
import { refuse } from './replicated-callers.js';
import { type OpenEnd, replyWithStream, Socket, SocketInode } from './socket-table.js';
import type { VfsCall, VfsState } from './state.js';

const KNOWN_FLAGS = calls.FD_NONBLOCK | calls.SOCKET_CLOEXEC;

/** The descriptor, when it is a socket's and may do that. */
function find(process: ProcessFiles, { words }: Message, right = 0): Descriptor | number {
  const descriptor = process.find(words[calls.FD]!, right);
  if (typeof descriptor === 'number') return descriptor;
  return descriptor.filp.inode instanceof SocketInode ? descriptor : ENOTSOCK;
}

const socketOf = ({ filp }: Descriptor): Socket => (filp.inode as SocketInode).socket;

/** @returns its number, EMFILE or ENFILE */
function install(vfs: VfsState, process: ProcessFiles, made: Socket, flags: number): number {
  if (process.isFull) return EMFILE;
  if (vfs.sockets.count >= MAX_SOCKETS) return ENFILE;
  vfs.sockets.count++;
  made.isOfReplicated = process.isReplicated;
  return vfs.install(process, {
    filp: new Filp(new SocketInode(made, vfs.now()), flags & calls.FD_NONBLOCK),
    rights: calls.RIGHTS_SOCKET,
    inheriting: 0,
    preopenName: null,
    closesAtExec: (flags & calls.SOCKET_CLOEXEC) !== 0,
  });
}

export const socket: VfsCall = (vfs, process, { words }) => {
  const kind = words[calls.SOCKET_KIND]!;
  const flags = words[calls.SOCKET_FLAGS]!;
  if (kind !== calls.FILE_STREAM_SOCKET && kind !== calls.FILE_DATAGRAM_SOCKET) return EPROTONOSUPPORT;
  if (flags & ~KNOWN_FLAGS) return EINVAL;
  return install(vfs, process, new Socket(kind), flags);
};

export const bind: VfsCall = (vfs, process, request) => {
  const descriptor = find(process, request);
  if (typeof descriptor === 'number') return descriptor;
  return vfs.sockets.bind(
    socketOf(descriptor),
    request.words[calls.ADDRESS]! >>> 0,
    request.words[calls.PORT]!,
  );
};

export const listen: VfsCall = (vfs, process, request) => {
  const descriptor = find(process, request, calls.RIGHT.SOCK_ACCEPT);
  if (typeof descriptor === 'number') return descriptor;
  const listener = socketOf(descriptor);
  if (!listener.isStream) return ENOTSUP;
  if (listener.isConnected) return EISCONN;
  const status = listener.hasPort ? OK : vfs.sockets.bind(listener, 0, 0);
  if (status !== OK) return status;
  listener.backlog = Math.min(Math.max(1, request.words[calls.BACKLOG]!), MAX_BACKLOG);
  return OK;
};

export const connect: VfsCall = (vfs, process, request, data) => {
  const { words } = request;
  const descriptor = find(process, request);
  if (typeof descriptor === 'number') return descriptor;
  const asking = socketOf(descriptor);
  const address = words[calls.ADDRESS]! >>> 0;
  const port = words[calls.PORT]!;
  if (port < 1 || port > 65_535) return EAFNOSUPPORT;
  if (asking.isConnected || asking.backlog > 0) return EISCONN;
  const isInside = isLoopback(address) || vfs.sockets.nodes.has(nodeOfAddress(address) ?? NOWHERE);
  if (!isInside && (nodeOfAddress(address) !== null || !asking.isStream)) return ENETUNREACH;
  if (!isInside && process.isReplicated) return refuse(vfs, process, 'connect to a host outside the DRVM');
  const remote = { address: address === 0 ? LOOPBACK : address, port };
  const listener = isInside ? vfs.sockets.find(asking.kind, address, port) : undefined;
  if (isInside && asking.isStream) {
    if (listener === undefined || listener.backlog === 0) return ECONNREFUSED;
    if (listener.queued >= listener.backlog) {
      if (descriptor.filp.flags & calls.FD_NONBLOCK) return EAGAIN;
      vfs.waiting.add(listener, request, data);
      return SUSPENDED;
    }
  }
  const status = asking.hasPort ? OK : vfs.sockets.bind(asking, 0, 0);
  if (status !== OK) return status;
  const place = words[calls.NODE]!;
  asking.local = { ...asking.local, address: vfs.sockets.sourceFor(asking, address, place) };
  asking.remote = remote;
  if (!asking.isStream) return OK;
  if (listener !== undefined && (asking.isOfReplicated || listener.isOfReplicated)) {
    const ends = BufferedEnd.pair(vfs.pipeMemory);
    if (ends === null) return ENFILE;
    asking.kept = ends[0];
    listener.keptCallers.push({ kept: ends[1], from: asking.local, to: remote.address });
    vfs.waiting.changed(listener);
    return OK;
  }
  const connection = vfs.sockets.nextConnection++;
  const end: OpenEnd = { connection, side: 0, place, peer: NOWHERE, isDialled: !isInside };
  vfs.sockets.connected(asking, end, (descriptor.filp.flags & calls.FD_NONBLOCK) !== 0);
  if (listener !== undefined) {
    listener.callers.push({ end, from: asking.local, to: remote.address });
    vfs.waiting.changed(listener);
  }
  return replyWithStream(vfs, descriptor, end);
};

export const accept: VfsCall = (vfs, process, request, data) => {
  const { words } = request;
  const descriptor = find(process, request, calls.RIGHT.SOCK_ACCEPT);
  if (typeof descriptor === 'number') return descriptor;
  const listener = socketOf(descriptor);
  const flags = words[calls.SOCKET_FLAGS]!;
  if (listener.backlog === 0 || flags & ~KNOWN_FLAGS) return EINVAL;
  const caller = listener.keptCallers.at(0) ?? listener.callers.at(0);
  if (caller === undefined) {
    if (descriptor.filp.flags & calls.FD_NONBLOCK) return EAGAIN;
    vfs.waiting.add(listener, request, data);
    return SUSPENDED;
  }
  const made = new Socket(calls.FILE_STREAM_SOCKET);
  made.local = { address: caller.to, port: listener.local.port };
  made.remote = caller.from;
  const fd = install(vfs, process, made, flags);
  if (fd < 0) return fd;
  vfs.waiting.changed(listener);
  replyWithAddress(vfs, caller.from);
  if ('kept' in caller) {
    made.kept = listener.keptCallers.shift()!.kept;
    vfs.reply.words[calls.IS_BUFFERED] = 1;
    return fd;
  }
  listener.callers.shift();
  const { connection, place: peer } = caller.end;
  const end: OpenEnd = { connection, side: 1, place: words[calls.NODE]!, peer, isDialled: false };
  vfs.sockets.connected(made, end, (flags & calls.FD_NONBLOCK) !== 0);
  replyWithStream(vfs, process.find(fd, 0) as Descriptor, end);
  return fd;
};

export const nameOf: VfsCall = (vfs, process, request) => {
  const descriptor = find(process, request);
  if (typeof descriptor === 'number') return descriptor;
  const { local, remote } = socketOf(descriptor);
  if (request.words[calls.OF_PEER] === 0) replyWithAddress(vfs, local);
  else if (remote === null) return ENOTCONN;
  else replyWithAddress(vfs, remote);
  return OK;
};

function replyWithAddress({ reply }: VfsState, { address, port }: { address: number; port: number }): void {
  reply.words[calls.ADDRESS] = address;
  reply.words[calls.PORT] = port;
}

// ── streams: their bytes are with the containers

export const stream: VfsCall = (vfs, process, request) => {
  const descriptor = find(process, request);
  if (typeof descriptor === 'number') return descriptor;
  const { end, isStream, kept } = socketOf(descriptor);
  if (!isStream) return OK;
  vfs.reply.words[calls.IS_BUFFERED] = Number(kept !== null);
  if (kept !== null) return kept.shutDown(vfs.waiting, request.words[calls.SHUT]!);
  return end === null ? ENOTCONN : replyWithStream(vfs, descriptor, end);
};

// ── datagrams: VFS keeps them until they are read

export const sendTo: VfsCall = (vfs, process, request, data) => {
  const descriptor = find(process, request, calls.RIGHT.FD_WRITE);
  if (typeof descriptor === 'number') return descriptor;
  const { kept } = socketOf(descriptor);
  if (kept !== null) return kept.write(vfs, descriptor.filp, request, data);
  const { words } = request;
  const to = { address: words[calls.ADDRESS]! >>> 0, port: words[calls.PORT]! };
  return send(vfs, descriptor, data, to.port === 0 ? null : to, words[calls.NODE]!);
};

function send(
  vfs: VfsState,
  descriptor: Descriptor,
  data: Uint8Array,
  to: { address: number; port: number } | null,
  node: number,
): number {
  const from = socketOf(descriptor);
  if (from.isStream) return from.end === null ? ENOTCONN : replyWithStream(vfs, descriptor, from.end);
  const target = to ?? from.remote;
  if (target === null) return ENOTCONN;
  if (data.length > MAX_DATAGRAM_BYTES) return EMSGSIZE;
  const { address, port } = target;
  const isInside = isLoopback(address) || vfs.sockets.nodes.has(nodeOfAddress(address) ?? NOWHERE);
  if (!isInside) return ENETUNREACH;
  const status = from.hasPort ? OK : vfs.sockets.bind(from, 0, 0);
  if (status !== OK) return status;
  const source = { address: vfs.sockets.sourceFor(from, address, node), port: from.local.port };
  const receiver = vfs.sockets.find(from.kind, address, port);
  const { remote } = receiver ?? {};
  const isAccepted = !remote || (remote.address === source.address && remote.port === source.port);
  if (receiver !== undefined && isAccepted)
    vfs.sockets.deliver(receiver, { from: source, data: new Uint8Array(data) });
  vfs.reply.words[calls.MEDIUM] = calls.MEDIUM_NETWORK;
  return data.length;
}

export const receiveFrom: VfsCall = (vfs, process, request) => {
  const descriptor = find(process, request, calls.RIGHT.FD_READ);
  if (typeof descriptor === 'number') return descriptor;
  const length = Math.min(Math.max(0, request.doubles[calls.LENGTH]!), vfs.buffer.length);
  return receive(vfs, descriptor, length, request, request.words[calls.PEEK] !== 0);
};

function receive(
  vfs: VfsState,
  descriptor: Descriptor,
  length: number,
  request: Message,
  isPeeking: boolean,
): number {
  const to = socketOf(descriptor);
  if (to.kept !== null) return to.kept.read(vfs, descriptor.filp, length, request, isPeeking);
  if (to.isStream) return to.end === null ? ENOTCONN : replyWithStream(vfs, descriptor, to.end);
  const datagram = to.datagrams[0];
  if (datagram === undefined) {
    if (descriptor.filp.flags & calls.FD_NONBLOCK) return EAGAIN;
    vfs.waiting.add(to, request, NO_BYTES);
    return SUSPENDED;
  }
  if (!isPeeking) {
    vfs.sockets.read(to);
    vfs.reply.words[calls.MEDIUM] = calls.MEDIUM_NETWORK;
  }
  vfs.ride = datagram.data.subarray(0, length);
  replyWithAddress(vfs, datagram.from);
  vfs.reply.words[calls.DATAGRAM_BYTES] = datagram.data.length;
  return vfs.ride.length;
}

export function readSocket(vfs: VfsState, descriptor: Descriptor, length: number, request: Message): number {
  const count = receive(vfs, descriptor, length, request, false);
  vfs.reply.words[calls.READ_IS_ALL] = 1;
  return count;
}

export function writeSocket(
  vfs: VfsState,
  descriptor: Descriptor,
  request: Message,
  data: Uint8Array,
): number {
  const { kept } = socketOf(descriptor);
  if (kept !== null) return kept.write(vfs, descriptor.filp, request, data);
  // Connected: it has its address already.
  return send(vfs, descriptor, data, null, 0);
}

/** For `select`: status, POLL_*, bytes. */
export function readinessOf(asked: Socket, kind: number): [number, number, number] {
  if (asked.end) return readinessOfEnd(asked.end);
  if (asked.kept) return asked.kept.readiness(kind);
  if (kind === calls.POLL_WRITE)
    return [OK, asked.isStream ? calls.POLL_HUNG_UP : calls.POLL_READY, BLOCK_BYTES];
  if (asked.isStream && asked.backlog === 0) return [OK, calls.POLL_HUNG_UP, 0];
  const count = asked.isStream ? asked.queued : asked.datagrams.length;
  if (count === 0) return [OK, calls.POLL_NOTHING_YET, 0];
  return [OK, calls.POLL_READY, asked.isStream ? count : asked.datagrams[0]!.data.length];
}

/** The same of a connection: its container knows. */
export function readinessOfEnd({ connection, side, place, isLost }: OpenEnd): [number, number, number] {
  return isLost ? [OK, calls.POLL_HUNG_UP, 0] : [side + 2 * place, calls.POLL_IS_STREAM, connection];
}

const NO_BYTES = new Uint8Array(0);

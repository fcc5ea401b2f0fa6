import { z } from 'zod';
import { FILE_STREAM_SOCKET } from '../../abi/vfs-calls.js';
import { ANY_ADDRESS } from '../../sockets/addresses.js';
import { BufferedEnd } from './buffered-connection.js';
import type { Pipe } from './pipe.js';
import { Socket, type SocketTable } from './socket-table.js';

const Name = z.object({ address: z.int(), port: z.int() });
export const End = z.object({
  connection: z.number(),
  side: z.int(),
  place: z.int(),
  peer: z.int(),
  isDialled: z.boolean(),
  isPipe: z.boolean().optional(),
  isLost: z.boolean().optional(),
  former: z.array(z.int()).optional(),
});

/** The places of its pipes among those of the handover; whether it reads, and writes. */
const Kept = z.tuple([z.int(), z.int(), z.boolean(), z.boolean()]);
type Kept = z.infer<typeof Kept>;

const OpenSocket = z.object({
  kind: z.int(),
  local: Name,
  remote: Name.nullable(),
  hasPort: z.boolean(),
  backlog: z.int(),
  callers: z.array(z.object({ end: End, from: Name, to: z.int() })),
  end: End.nullable(),
  isOfReplicated: z.boolean().optional(),
  kept: Kept.optional(),
  keptCallers: z.array(z.object({ kept: Kept, from: Name, to: z.int() })).optional(),
  /** Base64. */
  datagrams: z.array(z.object({ from: Name, data: z.string() })),
});

/** What the next primary must know of sockets. Their connections are in the containers, and stay there. */
export const SocketsHandover = z.object({
  nextConnection: z.int(),
  nodes: z.array(z.tuple([z.int(), z.string()])),
  open: z.array(OpenSocket),
});
export type SocketsHandover = z.infer<typeof SocketsHandover>;

/** The same when some of it may be damaged: such a socket is one that has yet to be connected. */
export const RepairedSockets = SocketsHandover.extend({
  // Higher than any number that was given.
  nextConnection: z.int().catch(() => Date.now()),
  nodes: SocketsHandover.shape.nodes.catch([]),
  open: z.array(
    OpenSocket.catch({
      kind: FILE_STREAM_SOCKET,
      local: { address: ANY_ADDRESS, port: 0 },
      remote: null,
      hasPort: false,
      backlog: 0,
      callers: [],
      end: null,
      datagrams: [],
    }),
  ),
});

export function packSockets(
  table: SocketTable,
  sockets: readonly Socket[],
  placeOf: (pipe: Pipe) => number,
): SocketsHandover {
  const packKept = (end: BufferedEnd): Kept => [
    placeOf(end.incoming),
    placeOf(end.outgoing),
    end.isReading,
    end.isWriting,
  ];
  return {
    nextConnection: table.nextConnection,
    nodes: [...table.nodes],
    open: sockets.map((socket) => ({
      kind: socket.kind,
      local: socket.local,
      remote: socket.remote,
      hasPort: socket.hasPort,
      backlog: socket.backlog,
      callers: socket.callers,
      end: socket.end,
      ...(socket.isOfReplicated && { isOfReplicated: true }),
      ...(socket.kept && { kept: packKept(socket.kept) }),
      ...(socket.keptCallers.length > 0 && {
        keptCallers: socket.keptCallers.map((each) => ({ ...each, kept: packKept(each.kept) })),
      }),
      datagrams: socket.datagrams.map(({ from, data }) => ({
        from,
        data: Buffer.from(data).toString('base64'),
      })),
    })),
  };
}

/** @returns the sockets in their order */
export function unpackSockets(
  table: SocketTable,
  handover: SocketsHandover | undefined,
  pipes: readonly Pipe[],
): Socket[] {
  if (handover === undefined) return [];
  table.nextConnection = handover.nextConnection;
  table.nodes = new Map(handover.nodes);
  const unpackKept = ([incoming, outgoing, isReading, isWriting]: Kept): BufferedEnd =>
    new BufferedEnd(pipes[incoming]!, pipes[outgoing]!, isReading, isWriting);
  return handover.open.map(({ kind, local, remote, hasPort, backlog, callers, end, datagrams, ...rest }) => {
    const socket = new Socket(kind);
    table.count++;
    if (hasPort) table.enter(socket, local);
    else socket.local = local;
    socket.remote = remote;
    socket.backlog = backlog;
    socket.callers = callers;
    socket.end = end;
    socket.isOfReplicated = rest.isOfReplicated ?? false;
    socket.kept = rest.kept ? unpackKept(rest.kept) : null;
    socket.keptCallers = (rest.keptCallers ?? []).map((each) => ({ ...each, kept: unpackKept(each.kept) }));
    if (end !== null) table.know(end);
    for (const { from, data } of datagrams)
      table.deliver(socket, { from, data: new Uint8Array(Buffer.from(data, 'base64')) });
    return socket;
  });
}

/** What the containers of a DRVM ask each other about extents, over the control lane. */
import { type RpcPeer, withBody } from '@drvs/contracts';
import { z } from 'zod';
import { GEOMETRY, NAME_PATTERN, storedLength } from './format.js';
import type { FolderHolder } from './holder.js';
import type { Holder } from './host.js';

const Name = z.string().regex(NAME_PATTERN);
const Count = z.int().min(0).max(storedLength(GEOMETRY, GEOMETRY.extentBytes));
const Piece = z.object({ name: Name, at: Count });
const Finish = z.object({ name: Name, bytes: Count });
const PART_BYTES = storedLength(GEOMETRY, GEOMETRY.partBytes);
const Get = z.object({ name: Name, at: Count, count: Count.max(PART_BYTES) });
const Verify = z.object({ name: Name, length: z.int().min(1).max(GEOMETRY.extentBytes) });
const Names = z.object({ names: z.array(Name) });
/** Several extents over a link that is held to 1 Mbit/s. That a node is gone, its link says sooner. */
const TIMEOUT_MS = 300_000;
/** Those of all evictions together fit the window of the control lane, which then copies nothing twice. */
const PIECE_BYTES = 256 * 1024;
const PIECES_AT_ONCE = 2;
/** Buffers of responses that are kept for the next ones. Left to the garbage collector, dozens would pile up. */
const SPARE_ROOMS = 4;

/** @param requirePrimary throws unless the caller may change what this node has */
export function serveHolder(rpc: RpcPeer, holder: FolderHolder, requirePrimary: () => void): void {
  const rooms: Buffer[] = [];
  rpc.handleAtOnce('extents.write', (params, { body }) => {
    requirePrimary();
    const { name, at } = Piece.parse(params);
    holder.write(name, at, body);
    return {};
  });
  rpc.handle('extents.finish', async (params) => {
    const { name, bytes } = Finish.parse(params);
    await holder.finish(name, bytes);
    return {};
  });
  rpc.handle('extents.get', async (params) => {
    const { name, at, count } = Get.parse(params);
    const room = rooms.pop() ?? Buffer.allocUnsafeSlow(PART_BYTES);
    const bytes = await holder.get(name, at, room.subarray(0, count));
    return withBody({}, bytes, () => rooms.length < SPARE_ROOMS && rooms.push(room));
  });
  rpc.handle('extents.verify', (params) => {
    const { name, length } = Verify.parse(params);
    return holder.verify(name, length);
  });
  rpc.handle('extents.list', async () => withBody({}, Buffer.from((await holder.list()).join('\n'))));
  for (const method of ['remove', 'keepAside'] as const) {
    rpc.handle(`extents.${method}`, async (params) => {
      requirePrimary();
      await holder[method](Names.parse(params).names);
      return {};
    });
  }
}

/** @param link throws when there is none */
export function remoteHolder(link: () => RpcPeer): Holder {
  const call = async (method: string, params: object) =>
    link().call(`extents.${method}`, params, { timeoutMs: TIMEOUT_MS });
  return {
    put: async (name, stored) => put(link(), name, stored),
    async get(name, at, into) {
      const rpc = link();
      const { body } = await rpc.call(
        'extents.get',
        { name, at, count: into.length },
        { timeoutMs: TIMEOUT_MS },
      );
      into.set(body);
      rpc.pipe.giveBack?.(body);
      return into.subarray(0, body.length);
    },
    verify: async (name, length) => (await call('verify', { name, length })).result === true,
    async list() {
      const names = Buffer.from((await call('list', {})).body).toString();
      return names.split('\n').filter((name) => NAME_PATTERN.test(name));
    },
    remove: async (names) => void (await call('remove', { names })),
    keepAside: async (names) => void (await call('keepAside', { names })),
  };
}

/** In pieces, so that other calls on the lane do not wait for whole extents, and all in one session. */
async function put(rpc: RpcPeer, name: string, stored: Uint8Array): Promise<void> {
  const starts = Array.from(
    { length: Math.ceil(stored.length / PIECE_BYTES) },
    (_, index) => index * PIECE_BYTES,
  ).values();
  const send = async (): Promise<void> => {
    for (const at of starts)
      await rpc.call(
        'extents.write',
        { name, at },
        { body: stored.subarray(at, at + PIECE_BYTES), timeoutMs: TIMEOUT_MS },
      );
  };
  // All have ended before the bytes are the caller's again.
  for (const outcome of await Promise.allSettled(Array.from({ length: PIECES_AT_ONCE }, send)))
    if (outcome.status === 'rejected') throw outcome.reason;
  await rpc.call('extents.finish', { name, bytes: stored.length }, { timeoutMs: TIMEOUT_MS });
}

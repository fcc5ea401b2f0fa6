/**
 * Buffers that have room for any frame, to be used again. Where much is sent, such frames come by the thousand in a second, and V8
 * collects all of its garbage, some 30 ms each time, for every 16 MiB of them that are left to it.
 */

/** So many wait at most: 2 MiB. */
const MAX_SPARE = 32;
const spare: Buffer[] = [];

/** What FRAME_ROOM_BYTES and MAX_IPC_FRAME_BYTES make (frame.ts). */
export const FRAME_BUFFER_BYTES = 65_648;

export const takeFrameBuffer = (): Buffer => spare.pop() ?? Buffer.allocUnsafeSlow(FRAME_BUFFER_BYTES);

/** These bytes are no longer read; whatever lies in another buffer is left to V8. */
export function giveFrameBufferBack({ buffer }: Uint8Array): void {
  if (buffer.byteLength === FRAME_BUFFER_BYTES && spare.length < MAX_SPARE)
    spare.push(Buffer.from(buffer as ArrayBuffer));
}

import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import { inPieces } from '../files/files.service.js';
import type { Room } from './image-room.js';

const PIECES_IN_FLIGHT = 4;

/** Passes the bytes to the node that will check and store them. No write is in progress when it returns or throws. */
export async function uploadImage(
  agent: AgentCalls,
  id: string,
  bytes: AsyncIterable<Uint8Array>,
  room: Room,
  signal: AbortSignal,
): Promise<void> {
  const writes: Promise<unknown>[] = [];
  let offset = 0;
  try {
    for await (const body of inPieces(bytes)) {
      const { length } = body;
      if (offset + length > room.bytes) throw room.exceeded();
      const write = agent.call('image.upload', { id, offset }, { body, signal });
      // It is awaited in its turn.
      write.catch(() => {});
      // The first piece creates the file.
      if (writes.push(write) >= PIECES_IN_FLIGHT || offset === 0) await writes.shift();
      offset += length;
    }
    await Promise.all(writes);
  } finally {
    await Promise.allSettled(writes);
  }
}

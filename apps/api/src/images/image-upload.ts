import type { AgentCalls } from '../cluster/agents/agent-link.js';
import { writePieces } from '../drvms/files/write-pieces.js';
import type { Room } from './image-room.js';

/** Passes the bytes to the node that will check and store them. No write is in progress when it returns or throws. */
export function uploadImage(
  agent: AgentCalls,
  id: string,
  bytes: AsyncIterable<Uint8Array>,
  room: Room | null,
  signal: AbortSignal,
): Promise<void> {
  return writePieces(bytes, (body, offset) => {
    if (room && offset + body.length > room.bytes) throw room.exceeded();
    return agent.call('image.upload', { id, offset }, { body, signal });
  });
}

import type { ContainerEvent } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';

/** A process wants `bytes` more than its slice on `node` has room for. */
export interface MemoryRequest {
  id: string;
  drvmId: string;
  /** Of the primary that asks, and waits for the response. */
  askingNodeId: string;
  node: string;
  pid: number;
  bytes: number;
}

const Wanted = z.object({ id: z.string().max(100), bytes: z.int().min(0) });

/** @throws ZodError when the event `memory.wanted` lacks its data */
export function memoryRequestOf(
  askingNodeId: string,
  { drvmId, node, pid, data }: ContainerEvent,
): MemoryRequest {
  return { ...Wanted.parse(data), drvmId, askingNodeId, node, pid: pid ?? 0 };
}

/** Hands requests for memory from the agents' channel to the layer that resizes. The listener must not block. */
@Injectable()
export class MemoryRequests {
  listener: ((request: MemoryRequest) => void) | null = null;
}

import type { ContainerEvent } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';

/** Hands requests from the agents' channel to the layer that checks and drains nodes. */
@Injectable()
export class HealthRequests {
  /** Resolves when the result is recorded. */
  onCheck: ((node: { id: string; name: string }) => Promise<unknown>) | null = null;
  /** Takes `node.check-wanted`, and does not wait for the check. */
  onCheckWanted: ((event: ContainerEvent) => Promise<void>) | null = null;
  /** Takes `node.cordon-wanted`. */
  onCordonWanted: ((event: ContainerEvent) => Promise<void>) | null = null;
}

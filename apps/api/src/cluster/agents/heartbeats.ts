import type { ContainerState, Heartbeat } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';

export interface ReceivedHeartbeat {
  nodeId: string;
  heartbeat: Heartbeat;
  /** The DRVMs' containers, without outdated reports. */
  containers: readonly ContainerState[];
  /** Milliseconds of `performance.now()`. */
  receivedAt: number;
}

/** Hands each heartbeat to the layers above the agents' channel. Listeners are synchronous and must not block. */
@Injectable()
export class Heartbeats {
  readonly #listeners: ((received: ReceivedHeartbeat) => void)[] = [];

  subscribe(listener: (received: ReceivedHeartbeat) => void): void {
    this.#listeners.push(listener);
  }

  publish(received: ReceivedHeartbeat): void {
    for (const listener of this.#listeners) listener(received);
  }
}

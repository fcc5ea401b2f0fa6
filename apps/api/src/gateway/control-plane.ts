import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, type RpcPeer } from '@drvs/contracts';
import { type GatewayMethod, GatewayMethods, type GatewayParams, type GatewayResult } from './protocol.js';

const RETRY_MS = 250;

export async function callApi<M extends GatewayMethod>(
  peer: RpcPeer,
  method: M,
  params: GatewayParams<M>,
  signal?: AbortSignal,
): Promise<GatewayResult<M>> {
  const { result } = await peer.call(method, params, { signal });
  return GatewayMethods[method].result.parse(result) as GatewayResult<M>;
}

/** Whether a call has failed because the API or its database is away. */
export function isOutage(error: unknown, peer: RpcPeer): boolean {
  const { code, details } = DrvsError.from(error);
  return peer.isClosed || code === 'Timeout' || details?.retryAfterSeconds !== undefined;
}

/** A gateway's channel to the API, which comes and goes. */
export class ControlPlane {
  #peer: RpcPeer | undefined;

  /** Undefined while the API is away. */
  get peer(): RpcPeer | undefined {
    return this.#peer?.isClosed ? undefined : this.#peer;
  }

  use(peer: RpcPeer): void {
    this.#peer = peer;
  }

  /** Repeats `work` until the API and its database have been there for it. */
  async patiently<T>(signal: AbortSignal, work: (peer: RpcPeer) => Promise<T>): Promise<T> {
    for (; ; await delay(RETRY_MS, undefined, { signal })) {
      const { peer } = this;
      if (peer === undefined) continue;
      try {
        return await work(peer);
      } catch (error) {
        if (!isOutage(error, peer)) throw error;
      }
    }
  }

  call<M extends GatewayMethod>(
    method: M,
    params: GatewayParams<M>,
    signal: AbortSignal,
  ): Promise<GatewayResult<M>> {
    return this.patiently(signal, (peer) => callApi(peer, method, params, signal));
  }

  /** For a call that may be lost. */
  notify<M extends GatewayMethod>(method: M, params: GatewayParams<M>): void {
    this.peer?.call(method, params).catch(() => {});
  }
}

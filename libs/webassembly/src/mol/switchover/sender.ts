import { randomUUID } from 'node:crypto';
import { DrvsError, type HomeMoveResult, msg, type RpcPeer } from '@drvs/contracts';
import type { CopyTarget } from '../../storage/transfer/folder-copy.js';
import { callSwitchover, type SwitchoverMethod, type SwitchoverParams } from './methods.js';

const MAX_PARTS_IN_FLIGHT = 24;
/** Enough for all parts in flight at 1 Mbit/s. The link reports a lost node sooner. */
const PART_TIMEOUT_MS = 100_000;
const ACTIVATE_TIMEOUT_MS = 5_000;
const MAX_ACTIVATE_ATTEMPTS = 5;

/** The calls of one attempt to send the primary's state to another container. They keep their order. */
export class Sender implements CopyTarget {
  readonly move = randomUUID();
  readonly programs = new Set<string>();
  bytes = 0;
  #inFlight: Promise<unknown>[] = [];

  constructor(readonly rpc: RpcPeer) {}

  async offer(path: string, size: number, offset: number, digests: Uint8Array): Promise<readonly number[]> {
    const params = { move: this.move, path, size, offset };
    const options = { body: digests, timeoutMs: PART_TIMEOUT_MS };
    return (await callSwitchover(this.rpc, 'home.offer', params, options)).missing;
  }

  part(path: string, offset: number, bytes: Uint8Array): Promise<void> {
    this.bytes += bytes.length;
    return this.#call('home.part', { move: this.move, path, offset }, bytes);
  }

  cut(path: string, size: number): Promise<void> {
    return this.#call('home.cut', { move: this.move, path, size });
  }

  removed(path: string): Promise<void> {
    return this.#call('home.removed', { move: this.move, path });
  }

  program(hash: string, body: Uint8Array): Promise<void> {
    this.programs.add(hash);
    this.bytes += body.length;
    return this.#call('home.program', { move: this.move, hash }, body);
  }

  /** @throws DrvsError when the target has rejected a call */
  async settled(): Promise<void> {
    await Promise.all(this.#inFlight);
    this.#inFlight = [];
  }

  /** Retries after a timeout. If the session is lost, `home.known` has the same effect in the next one. */
  async activate(params: SwitchoverParams<'home.activate'>): Promise<HomeMoveResult> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await callSwitchover(this.rpc, 'home.activate', params, { timeoutMs: ACTIVATE_TIMEOUT_MS });
      } catch (error) {
        if (DrvsError.from(error).code === 'Timeout' && attempt < MAX_ACTIVATE_ATTEMPTS) continue;
        throw new DrvsError(
          'ContainerUnreachable',
          msg`the primary has moved, but its new container is not responding: ${DrvsError.from(error).texts.message}`,
          { hint: 'It takes over as soon as it is back. Retry with the same key.', cause: error },
        );
      }
    }
  }

  async #call<M extends SwitchoverMethod>(
    method: M,
    params: SwitchoverParams<M>,
    body?: Uint8Array,
  ): Promise<void> {
    const call = callSwitchover(this.rpc, method, params, { body, timeoutMs: PART_TIMEOUT_MS });
    // Awaited in order: an early failure must not be an unhandled rejection.
    call.catch(() => undefined);
    this.#inFlight.push(call);
    if (this.#inFlight.length > MAX_PARTS_IN_FLIGHT) await this.#inFlight.shift();
  }
}

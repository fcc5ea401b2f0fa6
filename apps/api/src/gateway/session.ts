import { randomUUID } from 'node:crypto';
import {
  DrvsError,
  type RpcCallOptions,
  type RpcPeer,
  type RpcReply,
  type StartProgressView,
} from '@drvs/contracts';
import type { DirectLinks } from '../cluster/agents/direct-links.js';
import { type ControlPlane, callApi, isOutage } from './control-plane.js';
import type { DrvmAccess } from './drvm-link.js';
import type { Credential, DrvmFacts, GatewayResult, SessionMethod } from './protocol.js';

/** Below the interval at which the API records activity. */
const NOTE_EVERY_MS = 1_000;

/** A mapping may have changed while no API process watched the session. */
function isSameIdentity(before: GatewayResult<'session.open'>, now: GatewayResult<'session.open'>): boolean {
  const siteAccount = before.drvm.asker?.siteAccount;
  return (
    before.user === now.user && (siteAccount === undefined || siteAccount === now.drvm.asker?.siteAccount)
  );
}

/** An SSH connection or a browser's visit that the API has authorized. Each new channel to the API authorizes it again. */
export class Session implements DrvmAccess {
  readonly id = randomUUID();
  #admitted: GatewayResult<'session.open'> | undefined;
  readonly #openings = new WeakMap<RpcPeer, Promise<void>>();
  #notedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly control: ControlPlane,
    private readonly links: DirectLinks,
    private readonly credential: Credential,
    readonly end: AbortController,
  ) {}

  get user(): string {
    return this.#admitted!.user;
  }

  get drvm(): DrvmFacts {
    return this.#admitted!.drvm;
  }

  get application(): string | number | undefined {
    return this.#admitted!.application;
  }

  /** Waits for the API. @throws DrvsError its refusal, which also ends the session */
  authorize(): Promise<void> {
    return this.#withApi(this.end.signal, async () => {});
  }

  /** While the API or its database is away, the DRVM is taken to be as it was. */
  async refresh(): Promise<void> {
    const { peer } = this.control;
    if (peer === undefined) return;
    try {
      await this.#openOn(peer);
      this.#admitted!.drvm = await callApi(peer, 'session.describe', { session: this.id });
    } catch (error) {
      if (!isOutage(error, peer)) throw error;
    }
  }

  advanceStart(): Promise<StartProgressView> {
    return this.#withApi(this.end.signal, (peer) => callApi(peer, 'session.wake', { session: this.id }));
  }

  noteActivity(): void {
    if (performance.now() - this.#notedAtMs < NOTE_EVERY_MS) return;
    this.#notedAtMs = performance.now();
    this.control.notify('session.noteActivity', { session: this.id });
  }

  async call(method: SessionMethod, params: object, options: RpcCallOptions): Promise<RpcReply> {
    const { id, isUp, primary: node, asker } = this.drvm;
    const { signal = this.end.signal } = options;
    const link =
      isUp &&
      this.links.find(`${id} on ${node}`, (ticket) =>
        this.#withApi(signal, (peer) => callApi(peer, 'session.invite', { session: this.id, node, ticket })),
      );
    if (link) return link.call(method, { ...params, asker }, options);
    return this.#withApi(signal, (peer) =>
      peer.call('session.call', { session: this.id, method, params }, options),
    );
  }

  #withApi<T>(signal: AbortSignal, work: (peer: RpcPeer) => Promise<T>): Promise<T> {
    return this.control.patiently(signal, async (peer) => {
      await this.#openOn(peer);
      return work(peer);
    });
  }

  #openOn(peer: RpcPeer): Promise<void> {
    const opening = this.#openings.getOrInsertComputed(peer, () =>
      this.#open(peer).catch((error: unknown) => {
        this.#openings.delete(peer);
        if (!isOutage(error, peer)) this.end.abort(error);
        throw error;
      }),
    );
    return opening;
  }

  async #open(peer: RpcPeer): Promise<void> {
    this.end.signal.throwIfAborted();
    const before = this.#admitted;
    // The name may be another DRVM's by now.
    const credential = { ...this.credential, ...(before && { drvm: before.drvm.id }) };
    const now = await callApi(peer, 'session.open', {
      session: this.id,
      credential,
      isResumed: before !== undefined,
    });
    if (before && !isSameIdentity(before, now))
      throw new DrvsError('NotAuthenticated', 'the session has ended');
    this.#admitted = now;
  }
}

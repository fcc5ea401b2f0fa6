import { setMaxListeners } from 'node:events';
import { DrvsError, type ErrorBody, type RpcPeer } from '@drvs/contracts';
import { Semaphore } from '@drvs/drvmm-core/async';
import type { DirectLinks } from '../cluster/agents/direct-links.js';
import type { ControlPlane } from './control-plane.js';
import type { Credential } from './protocol.js';
import { Session } from './session.js';

/** No revocation reaches a gateway while the API is away, so its sessions last only this long without one. */
export const API_AWAY_MS = 600_000;
/** Hundreds of sessions at once would take all database connections of an API that has just started. */
const RESUMES_AT_ONCE = 4;

/** The open sessions of a gateway. */
export class Sessions {
  readonly #open = new Map<string, Session>();
  #away: NodeJS.Timeout | undefined;

  constructor(
    readonly control: ControlPlane,
    private readonly links: DirectLinks,
  ) {}

  get count(): number {
    return this.#open.size;
  }

  /** The session lasts until `end` is aborted, by its user or by a revocation. @throws DrvsError the API's refusal */
  async open(credential: Credential, end: AbortController): Promise<Session> {
    end.signal.throwIfAborted();
    setMaxListeners(0, end.signal);
    const session = new Session(this.control, this.links, credential, end);
    this.#open.set(session.id, session);
    end.signal.addEventListener('abort', () => {
      this.#open.delete(session.id);
      // Its streams are closed first.
      setTimeout(() => this.control.notify('session.close', { session: session.id }), 0);
    });
    await session.authorize();
    return session;
  }

  /** For each new channel to the API. A refusal ends its session. */
  resume(peer: RpcPeer): void {
    clearTimeout(this.#away);
    peer.onEvent('session.end', (params) => {
      const { session, error } = params as { session: string; error: ErrorBody };
      this.#open.get(session)?.end.abort(DrvsError.fromBody(error));
    });
    peer.onClosed(() => {
      const reason = new DrvsError('NodeUnreachable', 'the API has been away for too long', {
        hint: 'Try again later.',
      });
      this.#away = setTimeout(() => this.endAll(reason), API_AWAY_MS).unref();
    });
    const turns = new Semaphore(RESUMES_AT_ONCE);
    for (const session of this.#open.values())
      turns
        .run(() => session.authorize(), session.end.signal)
        .catch((error: unknown) => session.end.abort(error));
  }

  endAll(reason?: DrvsError): void {
    for (const { end } of this.#open.values()) end.abort(reason);
  }
}

import type { IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { trustingAgent, UntrustedApi } from '@drvs/client/node';
import { AGENT_VERSION_HEADER, MAX_FRAME_BYTES, RpcPeer } from '@drvs/contracts';
import { WebSocket } from 'ws';
import { z } from 'zod';
import type { Log } from '../log.js';
import { WebSocketPipe } from '../pipes/web-socket-pipe.js';
import { AGENT_VERSION } from '../version.js';
import type { ApiAddress } from './api-address.js';
import type { EventBacklog } from './event-backlog.js';
import { EventSender } from './event-sender.js';
import { ReconnectPolicy } from './reconnect-policy.js';

const Problem = z.object({ detail: z.string(), hint: z.string() });

const CONNECT_TIMEOUT_MS = 15_000;
/** Connected this long counts as a working channel. */
const STEADY_AFTER_MS = 5_000;

export interface ChannelSettings {
  api: ApiAddress;
  credential: string;
  log: Log;
  /** Sent first on each connection. */
  backlog: EventBacklog;
  /** Asked when the API refuses the credential. */
  renewCredential?(): Promise<string | undefined>;
  /** Sets the handlers of a new connection and says what the API must know first. */
  onConnected(peer: RpcPeer): void;
}

class Refused extends Error {}

/** The API's reason for not working with this agent's release. */
async function problemOf(response: IncomingMessage): Promise<string> {
  const problem = Problem.safeParse(await json(response).catch(() => null));
  return problem.success ? `${problem.data.detail}. ${problem.data.hint}` : 'the API returned status 409';
}

function trustHint(error: unknown): string | undefined {
  if (error instanceof UntrustedApi) return `${error.hint} DRVS_API_FINGERPRINT replaces the fingerprint.`;
  if (!/SELF_SIGNED|^UNABLE_TO_/.test((error as NodeJS.ErrnoException).code ?? '')) return undefined;
  return 'Set DRVS_API_FINGERPRINT to what `drvs authority` prints, or name the authority in NODE_EXTRA_CA_CERTS.';
}

/** The channel to the API: kept open for ever, whatever happens to the API; nothing on the node waits for it. */
export class Channel {
  readonly #policy = new ReconnectPolicy();
  #peer: RpcPeer | null = null;
  /** Null while it is not connected. */
  events: EventSender | null = null;

  constructor(private readonly settings: ChannelSettings) {}

  get isConnected(): boolean {
    return this.#peer !== null;
  }

  /** Sends an event now, or forgets it: it will be said again anyway (inventory, heartbeat). */
  emit(name: string, params: unknown): void {
    this.#peer?.emit(name, params);
  }

  /** Runs until aborted. */
  async run(aborted: AbortSignal): Promise<void> {
    const { log } = this.settings;
    const apiUrl = this.settings.api.url;
    while (!aborted.aborted) {
      let wasRefused = false;
      let reason: string;
      let hint: string | undefined;
      try {
        const connectedAt = performance.now();
        reason = await this.#connection(aborted);
        if (performance.now() - connectedAt > STEADY_AFTER_MS) this.#policy.reset();
      } catch (error) {
        wasRefused = error instanceof Refused;
        reason = (error as Error).message;
        hint = trustHint(error);
      }
      if (aborted.aborted) return;
      const renewed = wasRefused ? await this.settings.renewCredential?.() : undefined;
      if (renewed !== undefined) {
        this.settings.credential = renewed;
        continue;
      }
      const delayMs = Math.round(this.#policy.next(wasRefused));
      if (wasRefused) {
        log.error(
          { reason, apiUrl, retryMs: delayMs },
          'the API does not accept this node: its credential is revoked or the node was removed, or the database is older than it. ' +
            'Containers keep running. Restart the agent with a new DRVS_ENROL_TOKEN (`drvs node enroll-token`).',
        );
      } else
        log[hint ? 'error' : 'warn']({ reason, hint, apiUrl, retryMs: delayMs }, 'not connected to the API');
      await sleep(delayMs, undefined, { signal: aborted }).catch(() => {});
    }
  }

  /** One connection, from its opening to its end. @returns why it ended. */
  async #connection(aborted: AbortSignal): Promise<string> {
    const peer = await this.#open();
    const ended = new Promise<string>((resolve) => peer.onClosed(resolve));
    const onAbort = () => peer.close('the agent is shutting down');
    aborted.addEventListener('abort', onAbort, { once: true });
    if (aborted.aborted) onAbort();
    this.#peer = peer;
    this.events = new EventSender(peer, this.settings.backlog);
    this.settings.log.info({ apiUrl: this.settings.api.url }, 'connected to the API');
    try {
      return await ended;
    } finally {
      this.#peer = null;
      this.events = null;
      aborted.removeEventListener('abort', onAbort);
    }
  }

  #open(): Promise<RpcPeer> {
    const { url: apiUrl, fingerprint } = this.settings.api;
    const url = `${apiUrl.replace(/^http/, 'ws')}/agent/v1/channel`;
    const mayNeedTls = url.startsWith('ws:') ? '; if it serves TLS, change DRVS_API_URL to https://' : '';
    return new Promise((resolve, reject) => {
      const socket = new WebSocket(url, {
        agent: fingerprint === null ? undefined : trustingAgent({ fingerprint }),
        headers: {
          authorization: `Bearer ${this.settings.credential}`,
          [AGENT_VERSION_HEADER]: AGENT_VERSION,
        },
        handshakeTimeout: CONNECT_TIMEOUT_MS,
        maxPayload: MAX_FRAME_BYTES,
        perMessageDeflate: false,
      });
      socket.once('open', () => {
        // All in this turn: the API may call at once, and no frame may find nobody.
        const peer = new RpcPeer(new WebSocketPipe(socket), 'the API');
        this.settings.onConnected(peer);
        resolve(peer);
      });
      socket.on('error', reject);
      socket.once('unexpected-response', (_request, response) => {
        const { statusCode } = response;
        if (statusCode === 409) {
          void problemOf(response).then((problem) => reject(new Error(problem)));
          return;
        }
        response.destroy();
        const wasRefused = statusCode === 401 || statusCode === 403;
        reject(
          wasRefused
            ? new Refused(`status ${statusCode}`)
            : new Error(`the API returned status ${statusCode}${statusCode === 400 ? mayNeedTls : ''}`),
        );
      });
    });
  }
}

import { setImmediate as nextTurn } from 'node:timers/promises';
import { Logger } from '@nestjs/common';
import { parse } from 'graphql';
import type { WebSocket } from 'ws';
import { z } from 'zod';
import type { GraphqlSession } from '../../identity/auth/graphql-session.js';
import { formatThrown } from '../../platform/graphql/errors.js';
import { requireValidInput } from '../../platform/http/valid-input.js';
import type { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import { tooManySubscriptions } from '../../platform/rate-limits/subscription-slots.js';
import { TokenBuckets } from '../../platform/rate-limits/token-buckets.js';
import { MAX_TOKENS, requireCheapToValidate, requireShortSource } from './document-limits.js';
import { requireWithinLimits } from './query-limits.js';

const MAX_SUBSCRIPTIONS = 100;
const MAX_MESSAGE_BYTES = 128 * 1024;
const MESSAGE_RATE = { perSecond: 50, burst: 500 };
/** A WebSocket on which nobody has authenticated by then is closed. */
const AUTHENTICATE_WITHIN_MS = 10_000;
/** Close codes of graphql-transport-ws and RFC 6455. */
const CLOSE = { tooBig: 1009, malformed: 4400, timeout: 4408, duplicate: 4409, tooMany: 4429 } as const;

const Message = z.object({
  type: z.string(),
  id: z.union([z.string().max(200), z.number()]).nullish(),
  payload: z.unknown().optional(),
});
type Message = z.infer<typeof Message>;
const Subscribe = z.object({ query: z.string(), variables: z.record(z.string(), z.unknown()).nullish() });

const logger = new Logger('Subscriptions');

/**
 * Admits the messages of one GraphQL WebSocket, one at a time, before Mercurius sees them. Its own hooks come too late:
 * it parses a subscription without limits first, and loses a `complete` that arrives while a hook is waiting.
 */
export class SocketGate {
  /** Set when the client has sent `connection_init`. */
  session: GraphqlSession | null = null;
  #authorization: string | undefined;
  readonly #bucket = new TokenBuckets();
  readonly #waiting: Buffer[] = [];
  readonly #emit: WebSocket['emit'];

  constructor(
    private readonly socket: WebSocket,
    private readonly limits: RateLimits,
  ) {
    this.#emit = socket.emit.bind(socket);
    socket.emit = (event: string | symbol, ...values: unknown[]): boolean => {
      if (event !== 'message') return this.#emit(event, ...values);
      this.#receive(values[0] as Buffer);
      return true;
    };
    const timeout = setTimeout(() => {
      if (!this.session?.authenticated) socket.close(CLOSE.timeout, 'not signed in');
    }, AUTHENTICATE_WITHIN_MS);
    socket.once('close', () => clearTimeout(timeout));
  }

  #receive(data: Buffer): void {
    const { socket } = this;
    if (socket.readyState !== socket.OPEN) return;
    if (data.length > MAX_MESSAGE_BYTES) {
      socket.close(CLOSE.tooBig, `a message has at most ${MAX_MESSAGE_BYTES} bytes`);
    } else if (this.#bucket.take('', MESSAGE_RATE).retryAfterSeconds > 0) {
      socket.close(CLOSE.tooMany, `at most ${MESSAGE_RATE.perSecond} messages a second`);
    } else if (this.#waiting.push(data) === 1) void this.#drain();
  }

  async #drain(): Promise<void> {
    const { socket } = this;
    socket.pause();
    try {
      while (this.#waiting[0] && socket.readyState === socket.OPEN) {
        const data = this.#waiting[0];
        if (await this.#admits(Message.parse(JSON.parse(data.toString()))))
          this.#emit('message', data, false);
        // By then Mercurius has started or ended the subscription.
        await nextTurn();
        this.#waiting.shift();
      }
    } catch {
      socket.close(CLOSE.malformed, 'not a valid message of graphql-transport-ws');
    } finally {
      socket.resume();
    }
  }

  async #admits({ type, id, payload }: Message): Promise<boolean> {
    const { session, socket } = this;
    if (type === 'connection_init') {
      requireValidInput(payload);
      this.#authorization = authorizationOf(payload);
      if (session) socket.close(CLOSE.tooMany, 'the connection is already initialised');
      return session === null;
    }
    // Before `connection_init`, Mercurius closes the connection without looking at the query.
    if (session === null || (type !== 'subscribe' && type !== 'start')) return true;
    if (session.subscriptions.has(id)) {
      socket.close(CLOSE.duplicate, 'a subscription with this id is open');
      return false;
    }
    try {
      await this.#requireAllowed(session, payload);
      return true;
    } catch (error) {
      const refusal = formatThrown(error, (message, cause) => logger.error(message, cause));
      socket.send(JSON.stringify({ type: 'error', id, payload: [refusal] }));
      return false;
    }
  }

  async #requireAllowed(session: GraphqlSession, payload: unknown): Promise<void> {
    if (session.subscriptions.size >= MAX_SUBSCRIPTIONS)
      throw tooManySubscriptions('connection', MAX_SUBSCRIPTIONS);
    await session.authenticate(this.#authorization);
    await this.limits.charge(session.requireAuthenticated().actor, undefined);
    requireValidInput(payload);
    const { query, variables } = Subscribe.parse(payload);
    requireShortSource(query);
    const document = parse(query, { maxTokens: MAX_TOKENS });
    requireCheapToValidate(document);
    requireWithinLimits(document, variables ?? {}, true);
  }
}

function authorizationOf(payload: unknown): string | undefined {
  if (typeof payload !== 'object' || payload === null) return undefined;
  const { authorization, Authorization, headers } = payload as Record<string, unknown>;
  const found = authorization ?? Authorization;
  return typeof found === 'string' ? found : authorizationOf(headers);
}

import {
  Client,
  cacheExchange,
  fetchExchange,
  mapExchange,
  type SSRExchange,
  subscriptionExchange,
} from '@urql/core';
import { createClient, type Client as Socket } from 'graphql-ws';
import { BASE_PATH, socketUrl } from './addresses';
import { sessionEnd } from './session-end';

/**
 * The portal's one connection to the API: GraphQL over HTTP for questions and changes, one WebSocket
 * (graphql-transport-ws) for what is live. It reconnects for ever; pages show the age of what they show meanwhile.
 */
export type LiveState = 'connecting' | 'live' | 'lost';

let csrfToken: string | null = null;
export const setCsrfToken = (token: string | null): void => {
  csrfToken = token;
};

/** Plain HTTP has no `crypto.randomUUID`. */
export const randomId = (): string =>
  Array.from(crypto.getRandomValues(new Uint32Array(3)), (part) => part.toString(16).padStart(8, '0')).join(
    '',
  );

/** With a new id, under which the API and the agents log the request. */
export const requestHeaders = (): Record<string, string> => ({
  // A change must bring it along: a page of another site does not know it.
  ...(csrfToken !== null && { 'x-csrf-token': csrfToken }),
  'x-request-id': randomId(),
});

let state: LiveState = 'connecting';
const listeners = new Set<() => void>();
const setState = (next: LiveState): void => {
  state = next;
  for (const listener of listeners) listener();
};
export const liveState = {
  get: (): LiveState => state,
  subscribe: (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  },
};

const MAX_RETRY_MS = 5_000;
/** The API closes the WebSocket with this when the rights with which it was opened are gone. */
const SESSION_ENDED_CODE = 4401;
const NOT_SIGNED_IN = 'NotAuthenticated';
/** A proxy that keeps cookies from WebSockets would otherwise have the page ask without end. */
const RESUBSCRIBE_MS = 1_000;
const MAX_RESUBSCRIBE_MS = 15_000;

/** A connection that was dropped silently is detected by a missing response. */
const PING_EVERY_MS = 5_000;
const PONG_WITHIN_MS = 5_000;
/** A request times out after this: the page shows the error, and what was typed can be sent again. */
const ANSWER_WITHIN_MS = 60_000;

export const fetchWithin =
  (timeoutMs: number): typeof fetch =>
  (input, init) => {
    const signals = [AbortSignal.timeout(timeoutMs), ...(init?.signal ? [init.signal] : [])];
    return fetch(input, { ...init, signal: AbortSignal.any(signals) });
  };

type Request = Parameters<Socket['subscribe']>[0];
type Sink = Parameters<Socket['subscribe']>[1];

/** Whether an error of a subscription is transient: a node that does not respond, the API as it stops. */
const mayPass = (error: unknown): boolean =>
  Array.isArray(error) && error.every(({ extensions }) => (extensions?.status ?? 0) >= 500);

/** A subscription that waits while nobody is signed in, or while there is no response, and then goes on. */
function follow(socket: Socket, request: Request, sink: Sink): () => void {
  let stop: () => void = () => undefined;
  let isWaiting = false;
  let failures = 0;
  const wait = () => {
    isWaiting = true;
    sessionEnd.set(true);
    const forget = sessionEnd.subscribe(() => {
      if (sessionEnd.get()) return;
      forget();
      beginAgain();
    });
    stop = forget;
  };
  const beginAgain = () => {
    const timer = setTimeout(begin, Math.min(MAX_RESUBSCRIBE_MS, RESUBSCRIBE_MS * 2 ** failures++));
    stop = () => clearTimeout(timer);
  };
  const begin = () => {
    isWaiting = false;
    stop = socket.subscribe(request, {
      next: (value) => {
        if (value.errors?.some(({ extensions }) => extensions?.code === NOT_SIGNED_IN)) wait();
        else {
          failures = 0;
          sink.next(value);
        }
      },
      error: (error) => {
        if ((error as { code?: number }).code === SESSION_ENDED_CODE) wait();
        else if (mayPass(error)) beginAgain();
        else sink.error(error);
      },
      complete: () => {
        if (!isWaiting) sink.complete();
      },
    });
  };
  begin();
  return () => stop();
}

/** @param known results that came with the page; their queries are not repeated at first */
export function connect(known: SSRExchange): Client {
  let silence: ReturnType<typeof setTimeout> | undefined;
  const socket = createClient({
    url: () => socketUrl('/graphql'),
    lazy: true,
    lazyCloseTimeout: 5_000,
    keepAlive: PING_EVERY_MS,
    retryAttempts: Number.POSITIVE_INFINITY,
    retryWait: (attempt) =>
      new Promise((resolve) =>
        setTimeout(resolve, Math.min(MAX_RETRY_MS, 300 * 2 ** attempt) * (0.7 + Math.random() * 0.6)),
      ),
    shouldRetry: () => true,
    on: {
      connected: () => setState('live'),
      ping: (isReceived) => {
        if (!isReceived) silence = setTimeout(() => socket.terminate(), PONG_WITHIN_MS);
      },
      pong: (isReceived) => {
        if (isReceived) clearTimeout(silence);
      },
      closed: () => {
        clearTimeout(silence);
        setState('lost');
      },
    },
  });
  // A WebSocket remembers who opened it: another is to be opened by who has signed in again.
  sessionEnd.subscribe(() => {
    if (!sessionEnd.get()) socket.terminate();
  });
  return new Client({
    url: `${BASE_PATH}/graphql`,
    preferGetMethod: false,
    fetch: fetchWithin(ANSWER_WITHIN_MS),
    requestPolicy: 'cache-and-network',
    fetchOptions: () => ({ credentials: 'same-origin', headers: requestHeaders() }),
    exchanges: [
      mapExchange({
        onResult({ error, operation }) {
          const isSignedOut = error?.graphQLErrors.some(
            ({ extensions }) => extensions.code === NOT_SIGNED_IN && extensions.field !== 'password',
          );
          // A wrong password is no session that has ended.
          if (isSignedOut && operation.kind !== 'subscription' && csrfToken !== null) sessionEnd.set(true);
        },
      }),
      cacheExchange,
      known,
      fetchExchange,
      subscriptionExchange({
        forwardSubscription: ({ query, variables }) => ({
          subscribe: (sink) => ({
            unsubscribe: follow(socket, { query: query ?? '', variables }, sink as never),
          }),
        }),
      }),
    ],
  });
}

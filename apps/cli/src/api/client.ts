/**
 * The REST client of all commands. Routes, parameters, bodies and responses are typed by `@drvs/client`.
 *
 * Changes carry an Idempotency-Key, so that a request whose response was lost can be sent again; connections that fail
 * are tried again for a bounded time, since the API may be restarting while DRVMs go on.
 */
import { randomUUID } from 'node:crypto';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import {
  FOLLOW_RETRY_MS,
  fillPath,
  isPassing,
  type Method,
  NotReady,
  problemIn,
  Retries,
  type Route,
  type RouteRequest,
  type RouteResponse,
} from '@drvs/client';
import {
  DrvsError,
  isPlainBeyondLoopback,
  type OperationView,
  type Page,
  REQUEST_ID_HEADER,
} from '@drvs/contracts';
import type { WebSocket } from 'ws';
import type { Credentials } from '../config-file.js';
import { Failure, usage } from '../failure.js';
import { DRVS } from '../stack/repository.js';
import { HttpConnections } from './http-request.js';
import { tlsFailure } from './trust.js';

export { FOLLOW_RETRY_MS, isNodeAway, isPassing, sleep } from '@drvs/client';

/** JSON responses are small; more than this is not a response of the API. */
const MAX_JSON_BYTES = 64 * 1024 * 1024;

/** One for all requests of this command, so that the logs show it as a whole. */
export const commandRequest = { id: randomUUID(), hasResponse: false };

/** The path parameters of one process, and of one console. */
export type ProcessId = { drvm: string; pid: number };
export type ConsoleId = { drvm: string; console: number };

type Query = Readonly<Record<string, string | number | boolean | null | undefined>>;

interface SendOptions {
  /** Bytes instead of JSON; a function, so that a second try can read them again. */
  bytes?: () => Readable | Buffer;
  headers?: Readonly<Record<string, string>>;
  signal?: AbortSignal;
  idempotencyKey?: string;
  /** 0 for no second try. */
  retryMs?: number;
  /** As in `RetryOptions`. */
  isSubmission?: boolean;
  /** How long the response may take to begin while the API is alive; eleven minutes by default. */
  silenceMs?: number;
}

type Options<M extends Method, R extends Route<M>> = RouteRequest<M, R> & SendOptions;
type UntypedOptions = SendOptions & { query?: Query; body?: unknown };
/** The options may be omitted unless the route requires a path parameter or a body. */
type Arguments<T> = object extends T ? [options?: T] : [options: T];
type Call<M extends Method> = <R extends Route<M>>(
  route: R,
  ...options: Arguments<Options<M, R>>
) => Promise<RouteResponse<M, R>>;
type ItemOf<List> = List extends { items: (infer Item)[] } ? Item : never;

export class ApiClient {
  readonly #connections: HttpConnections;
  readonly #retries: Retries;

  /** @param onSilence called when a request waits for an API that does not respond, and (null) when it does again */
  constructor(
    readonly credentials: Credentials,
    onSilence: (text: string | null) => void = () => undefined,
    private readonly deadlineSeconds: number | null = null,
  ) {
    const { url, trust } = credentials;
    if (trust && isPlainBeyondLoopback(url))
      throw usage(`an authority is given, but ${url} does not use TLS`, 'Change the URL to https://.');
    this.#connections = new HttpConnections(trust);
    this.#retries = new Retries((isSilent) =>
      onSilence(isSilent && `${this.url} is not responding; retrying`),
    );
  }

  get url(): string {
    return this.credentials.url;
  }

  [Symbol.dispose](): void {
    this.#connections.close();
  }

  readonly get = this.#call('get');
  readonly post = this.#call('post');
  readonly put = this.#call('put');
  readonly patch = this.#call('patch');
  readonly delete = this.#call('delete');

  #call<M extends Method>(method: M): Call<M> {
    return async (route, ...options) => (await this.send(method, route, ...options)).value;
  }

  /** The items of all pages of a list, up to `max`. */
  async list<R extends Route<'get'>>(
    route: R,
    ...[options]: Arguments<Options<'get', R> & { max?: number }>
  ): Promise<ItemOf<RouteResponse<'get', R>>[]> {
    const { query, max } = (options ?? {}) as { query?: Query; max?: number };
    return this.listAt(fillPath(route, options as object), query, max);
  }

  /** As `list`, for a path that is only known at run time. */
  async listAt<T>(path: string, query: Query = {}, max = Number.POSITIVE_INFINITY): Promise<T[]> {
    const items: T[] = [];
    let cursor: string | null = null;
    do {
      const limit = Math.min(500, max - items.length);
      const response = await this.#open('get', path, { query: { ...query, limit, cursor } });
      const page = await this.#json<Page<T> | T[]>(response);
      if (Array.isArray(page)) return page;
      items.push(...page.items);
      // A list that is not paged has no cursor.
      cursor = page.nextCursor ?? null;
    } while (cursor !== null && items.length < max);
    return items;
  }

  /** The JSON body (null for 204) and the headers. @throws DrvsError for a problem, Failure ApiUnreachable without a response */
  async send<M extends Method, R extends Route<M>>(
    method: M,
    route: R,
    ...options: Arguments<Options<M, R>>
  ): Promise<{ value: RouteResponse<M, R>; headers: IncomingHttpHeaders }> {
    const response = await this.open(method, route, ...options);
    return { value: await this.#json(response), headers: response.headers };
  }

  /** The response with its body unread; statuses from 400 on are thrown. */
  open<M extends Method, R extends Route<M>>(
    method: M,
    route: R,
    ...[options]: Arguments<Options<M, R>>
  ): Promise<IncomingMessage> {
    return this.#open(method, fillPath(route, options as object), options as UntypedOptions);
  }

  async #json<T>(response: IncomingMessage): Promise<T> {
    const text = await readAll(response);
    if (text === '') return null as T;
    try {
      return JSON.parse(text) as T;
    } catch {
      throw new Failure('NotDrvs', `${this.url} returned a response that is not JSON`, {
        hint: 'Check that this is the URL of a DRVS cluster. `drvs login URL` changes it.',
      });
    }
  }

  async #open(method: Method, path: string, options: UntypedOptions = {}): Promise<IncomingMessage> {
    const url = new URL(`${this.url}/api/v1${path}`);
    for (const [name, value] of Object.entries(options.query ?? {})) {
      if (value !== null && value !== undefined) url.searchParams.set(name, String(value));
    }
    const headers: Record<string, string> = {
      accept: 'application/json',
      [REQUEST_ID_HEADER]: commandRequest.id,
      ...options.headers,
      ...this.#credentialHeaders(),
    };
    const { token, session } = this.credentials;
    if (!token && session && method !== 'get') headers['x-csrf-token'] = session.csrfToken;
    if (method !== 'get') headers['idempotency-key'] = options.idempotencyKey ?? randomUUID();
    if (method !== 'get' && this.deadlineSeconds !== null)
      headers['operation-deadline'] = String(this.deadlineSeconds);
    const { body = method === 'post' ? {} : undefined } = options;
    if (options.bytes) headers['content-type'] = 'application/octet-stream';
    else if (body !== undefined) headers['content-type'] = 'application/json';
    const json = body === undefined ? undefined : JSON.stringify(body);

    const attempt = async (): Promise<IncomingMessage> => {
      const response = await this.#connections.request(url, {
        method: method.toUpperCase(),
        headers,
        body: options.bytes ? options.bytes() : json,
        signal: options.signal,
        silenceMs: options.silenceMs,
        livenessUrl: new URL(`${this.url}/healthz`),
      });
      // A proxy's own response has no such header, and the API has then logged nothing.
      commandRequest.hasResponse ||= response.headers[REQUEST_ID_HEADER] === commandRequest.id;
      if (response.statusCode! >= 400) throw await problemOf(response, this.url);
      return response;
    };
    try {
      return await this.#retries.run(attempt, options);
    } catch (error) {
      options.signal?.throwIfAborted();
      throw isPassing(error) ? unreachable(this.url, error) : (tlsFailure(this.url, error) ?? error);
    }
  }

  /** A WebSocket of the API, opened with the same credentials. */
  socket(path: string, query: Query): Promise<WebSocket> {
    const url = new URL(`${this.url}/api/v1${path}`);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, String(value));
    return this.#connections.socket(url, {
      [REQUEST_ID_HEADER]: commandRequest.id,
      ...this.#credentialHeaders(),
    });
  }

  #credentialHeaders(): Record<string, string> {
    const { token, session } = this.credentials;
    if (token) return { authorization: `Bearer ${token}` };
    return session ? { cookie: session.cookie } : {};
  }

  /**
   * Waits until an operation has ended, reporting its progress.
   * @returns the operation as it ended, whatever its state
   */
  async wait(
    id: string,
    {
      signal,
      onProgress,
      pollSeconds = 20,
    }: { signal?: AbortSignal; onProgress?: (view: OperationView) => unknown; pollSeconds?: number },
  ): Promise<OperationView> {
    for (;;) {
      const view = await this.get('/operations/{id}/wait', {
        id,
        query: { timeoutSeconds: pollSeconds },
        signal,
        retryMs: FOLLOW_RETRY_MS,
      });
      await onProgress?.(view);
      if (view.state !== 'queued' && view.state !== 'running') return view;
    }
  }
}

function unreachable(url: string, cause: unknown): Failure {
  const reason = cause instanceof AggregateError ? cause.errors[0] : cause;
  const text = (reason as NodeJS.ErrnoException).code ?? (reason as Error).message;
  return new Failure('ApiUnreachable', `${url} is not responding (${text})`, {
    hint: `Is it running? See \`${DRVS} status\`; start it with \`${DRVS} up\`, or sign in elsewhere with \`drvs login URL\`.`,
    cause,
  });
}

/** The body as text. The stream is counted by hand: a wrong address may respond without end. */
async function readAll(body: Readable): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > MAX_JSON_BYTES) {
      body.destroy();
      throw new Failure('NotDrvs', `the response is larger than ${MAX_JSON_BYTES} bytes`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString('utf8');
}

async function problemOf(response: IncomingMessage, url: string): Promise<Error> {
  const { statusCode = 0 } = response;
  const text = await readAll(response).catch(() => '');
  const problem = problemIn(statusCode, text);
  if (problem?.code === 'NotAuthenticated' && problem.hint === undefined) {
    return new DrvsError('NotAuthenticated', problem.message, { hint: signInHint, cause: problem });
  }
  if (problem) return problem;
  if (statusCode === 502 || statusCode === 503 || statusCode === 504) {
    return new NotReady(`status ${statusCode}`);
  }
  if (statusCode === 401) {
    return new DrvsError('NotAuthenticated', `${url} rejected the credentials`, { hint: signInHint });
  }
  return new Failure('NotDrvs', `${url} returned status ${statusCode}`, {
    hint: 'Check that this is the URL of a DRVS cluster of this version. `drvs login URL` changes it.',
    details: { body: text.slice(0, 500) },
  });
}

const signInHint = 'The token may be expired or revoked. Sign in again: `drvs login URL`, or set DRVS_TOKEN.';

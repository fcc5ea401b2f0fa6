import { CombinedError } from '@urql/core';
import { BASE_PATH } from '@/graphql/addresses';
import { requestHeaders } from '@/graphql/connection';
import { nameOf, parentOf, within } from './paths';
import { batchBody, type UploadPart } from './upload-parts';

/**
 * Bytes, and changes of names, go over REST: GraphQL carries no files. Every call gives why it failed, as questions in GraphQL
 * do, or null.
 */
type Outcome = Promise<CombinedError | null>;

const addressOf = (drvm: string, what: string, query: Record<string, string> = {}): string =>
  `${BASE_PATH}/api/v1/drvms/${drvm}/files${what}?${new URLSearchParams(query)}`;

/** Where a browser gets the file itself. */
export const contentOf = (drvm: string, path: string): string => addressOf(drvm, '/content', { path });

export const archiveOf = (drvm: string, path: string): string => addressOf(drvm, '/archive', { path });

/** Unlike navigating, it leaves this page in place when the response is an error. */
export const download = (href: string): void =>
  Object.assign(document.createElement('a'), { href, download: '' }).click();

/** A browser does not say why a download broke off, so the folder is first checked for parts that cannot be read. */
export async function downloadFolder(drvm: string, path: string): Outcome {
  const error = await ask('GET', addressOf(drvm, '/archive', { path, checkAccess: 'true' }));
  if (!error) download(archiveOf(drvm, path));
  return error;
}

export const makeLink = (drvm: string, path: string, target: string): Outcome =>
  ask(
    'PUT',
    addressOf(drvm, '/tree', { path: parentOf(path), modes: 'default' }),
    batchBody([{ path: nameOf(path), kind: 'symlink', target, mode: 0o777, modifiedMs: Date.now() }]),
  );

export const makeFolder = (drvm: string, path: string): Outcome =>
  ask('POST', addressOf(drvm, '/directories'), { path });

/** A name in use is refused. */
export const makeFile = (drvm: string, path: string): Outcome =>
  ask('PUT', addressOf(drvm, '/content', { path, replace: 'false' }), new Blob());

export const rename = (drvm: string, from: string, to: string, replace = false): Outcome =>
  ask('POST', addressOf(drvm, '/rename'), { from, to, replace });

export const remove = (drvm: string, path: string): Outcome =>
  ask('DELETE', addressOf(drvm, '', { path, recursive: 'true' }));

/** @param onProgress hears which part has been sent, 0 to 1 */
export async function upload(
  drvm: string,
  folder: string,
  { path, body }: UploadPart,
  { signal, onProgress }: { signal: AbortSignal; onProgress: (part: number) => void },
): Outcome {
  const address =
    path === null
      ? addressOf(drvm, '/tree', { path: folder, keepModes: 'true', modes: 'default' })
      : addressOf(drvm, '/content', { path: within(folder, path) });
  return (await sendBytes('PUT', address, body, { signal, onProgress })).error;
}

/** An aborted request has neither an error nor a response. */
export function sendBytes(
  method: string,
  address: string,
  body: Blob,
  { signal, onProgress }: { signal: AbortSignal; onProgress: (part: number) => void },
): Promise<{ error: CombinedError | null; response?: string }> {
  // `fetch` does not report upload progress.
  const request = new XMLHttpRequest();
  request.open(method, address);
  const headers = { ...requestHeaders(), 'content-type': 'application/octet-stream' };
  for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
  request.upload.onprogress = ({ loaded, total }) => onProgress(total > 0 ? loaded / total : 1);
  signal.addEventListener('abort', () => request.abort(), { once: true });
  return new Promise((resolve) => {
    request.onload = () =>
      resolve(
        request.status < 300
          ? { error: null, response: request.responseText }
          : { error: failure(request.status, request.responseText, new Headers(headers)) },
      );
    request.onerror = () => resolve({ error: away() });
    request.onabort = () => resolve({ error: null });
    request.send(body);
  });
}

export async function ask(method: string, address: string, body?: Blob | object): Outcome {
  const type = body instanceof Blob ? 'application/octet-stream' : 'application/json';
  try {
    const response = await fetch(address, {
      method,
      headers: { ...requestHeaders(), ...(body ? { 'content-type': type } : {}) },
      body: body instanceof Blob ? body : body && JSON.stringify(body),
    });
    return response.ok ? null : failure(response.status, await response.text(), response.headers);
  } catch {
    return away();
  }
}

const away = (): CombinedError => new CombinedError({ networkError: new Error('no response') });

/** Converts a REST problem to a GraphQL error. */
function failure(status: number, text: string, headers: Headers): CombinedError {
  let problem: { code?: string; detail?: string; title?: string; hint?: string; texts?: object } = {};
  try {
    problem = JSON.parse(text);
  } catch {
    return new CombinedError({ networkError: new Error(`${status}`), response: { status } });
  }
  const { code, detail, title, hint, texts } = problem;
  return new CombinedError({
    graphQLErrors: [{ message: detail ?? title ?? `${status}`, extensions: { code, hint, texts } }],
    response: { status, headers },
  });
}

import { Agent, request as httpsRequest } from 'node:https';
import { Readable } from 'node:stream';
import { DrvsError, parseFingerprint } from '@drvs/contracts';
import { PinningAgent } from './pinning.js';

/** Either takes the place of the system's authorities. */
export type Trust =
  /** Of the cluster's own authority, as `drvs authority` prints it. */
  | { fingerprint: string }
  /** The certificates of authorities, in PEM. */
  | { ca: string };

const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

/** For `node:https` and `ws`. */
export function trustingAgent(trust: Trust): Agent {
  if ('ca' in trust) return new Agent({ keepAlive: true, ca: trust.ca });
  const fingerprint = parseFingerprint(trust.fingerprint);
  if (fingerprint !== null) return new PinningAgent(fingerprint);
  throw new DrvsError('InvalidInput', `${trust.fingerprint} is not a fingerprint`, {
    hint: 'It is `sha256:` and 64 hexadecimal digits, as `drvs authority` prints it.',
  });
}

/** For the option `fetch` of DrvsClient. It takes only https: URLs, and follows no redirects. */
export function trustingFetch(trust: Trust): (request: Request) => Promise<Response> {
  const agent = trustingAgent(trust);
  return async (request) => {
    const { url, method, signal } = request;
    const body = request.body === null ? undefined : Buffer.from(await request.arrayBuffer());
    const headers = Object.fromEntries(request.headers);
    if (body !== undefined) headers['content-length'] = String(body.length);
    return new Promise((resolve, reject) => {
      const sent = httpsRequest(url, { method, headers, agent, signal }, (response) => {
        const { statusCode: status = 0, headersDistinct } = response;
        const headers = Object.entries(headersDistinct).flatMap(([name, values = []]) =>
          values.map((value): [string, string] => [name, value]),
        );
        const stream = WITHOUT_BODY.has(status) ? void response.resume() : Readable.toWeb(response);
        try {
          resolve(new Response(stream as ReadableStream | undefined, { status, headers }));
        } catch (error) {
          response.destroy();
          reject(error);
        }
      });
      sent.on('error', reject).end(body);
    });
  };
}

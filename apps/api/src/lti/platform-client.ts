/** Requests to a platform's services: Names and Role Provisioning 2.0, and Assignment and Grade Services 2.0. */
import { randomUUID } from 'node:crypto';
import { DrvsError, type Localizable, type MarkView, msg, valueOr } from '@drvs/contracts';
import { importPKCS8, SignJWT } from 'jose';
import { z } from 'zod';
import type { LtiPlatform } from '../gen/client.js';
import type { SecretBox } from '../platform/config/secret-box.js';
import { requireValidInput } from '../platform/http/valid-input.js';
import { endpointOf } from './platform-endpoints.js';
import { ALGORITHM, platformKeyContext } from './platform-key.js';
import { PlatformId, type PlatformPerson, Profile, roleOf, Username } from './platform-person.js';

const TIMEOUT_MS = 20_000;
const MAX_RESPONSE_BYTES = 8 * 2 ** 20;
/** Canvas sends 50 people in a page. */
const MAX_PAGES = 200;
const MAX_QUOTED_LENGTH = 200;

const SCOPES = {
  roster: 'https://purl.imsglobal.org/spec/lti-nrps/scope/contextmembership.readonly',
  grades:
    'https://purl.imsglobal.org/spec/lti-ags/scope/lineitem https://purl.imsglobal.org/spec/lti-ags/scope/score',
};
const MEMBERS = 'application/vnd.ims.lti-nrps.v2.membershipcontainer+json';
const LINE_ITEMS = 'application/vnd.ims.lis.v2.lineitemcontainer+json';
const LINE_ITEM = 'application/vnd.ims.lis.v2.lineitem+json';
const SCORE = 'application/vnd.ims.lis.v1.score+json';

const AccessToken = z.object({ access_token: z.string().regex(/^[!-~]+$/) });
const LineItem = z.object({ id: z.url(), resourceId: z.string().nullish() });
const Members = z.object({
  context: z.object({ id: PlatformId }),
  members: z.array(
    Profile.extend({
      user_id: PlatformId,
      roles: z.array(z.string()),
      status: z.string().default('Active'),
      ext_user_username: Username,
    }),
  ),
});

/** The platform refused this one request, and may accept others. */
export const isRejection = (error: DrvsError): boolean => error.code === 'StateConflict';

/** For one task: it keeps its access tokens, which last an hour. Each method throws a DrvsError that a teacher can read. */
export class PlatformClient {
  readonly #tokens = new Map<string, Promise<string>>();

  constructor(
    private readonly platform: LtiPlatform,
    private readonly secrets: SecretBox,
    private readonly signal: AbortSignal,
  ) {}

  /** The active students of a course, from all pages or not at all. */
  async students(url: string, contextId: string): Promise<PlatformPerson[]> {
    const pages = await this.#pages('roster', new URL(url), MEMBERS, Members);
    if (pages.some(({ context }) => context.id !== contextId))
      throw this.#failure(msg`it sent the roster of another course`);
    const people = pages
      .flatMap(({ members }) => members)
      .filter(({ status }) => status === 'Active')
      .map(({ user_id, roles, name, email, ext_user_username }) => ({
        subject: user_id,
        role: roleOf(roles),
        // Moodle escapes this one character in its rosters.
        displayName: name?.replaceAll('&amp;', '&') ?? null,
        email,
        username: ext_user_username,
      }))
      .filter(({ role }) => role === 'student');
    requireValidInput(people);
    return [...new Map(people.map((person) => [person.subject, person])).values()];
  }

  /**
   * Finds the assignment's column in the gradebook, or creates it if `outOf` is given.
   * @returns the URL for its scores
   */
  async scoresUrl(
    lineItemsUrl: string,
    resourceId: string,
    label: string,
    outOf?: number,
  ): Promise<URL | null> {
    const container = new URL(lineItemsUrl);
    const search = new URL(container);
    search.searchParams.set('resource_id', resourceId);
    const existing = (await this.#pages('grades', search, LINE_ITEMS, z.array(LineItem))).flat();
    let column = existing.find((item) => item.resourceId === resourceId);
    if (!column && outOf === undefined) return null;
    column ??= this.#parse(
      LineItem,
      await this.#post(container, LINE_ITEM, { label, resourceId, scoreMaximum: outOf }),
    );
    const url = this.#onHostOf(container, column.id);
    // Moodle's URLs have a query.
    url.pathname = `${url.pathname.replace(/\/$/, '')}/scores`;
    return url;
  }

  /** @param mark null clears it */
  async sendScore(url: URL, userId: string, mark: MarkView | null): Promise<void> {
    await this.#post(url, SCORE, {
      userId,
      // Both platforms refuse a time before their last write, so the time of the marking could be refused forever.
      timestamp: new Date().toISOString(),
      ...(mark
        ? {
            scoreGiven: mark.score,
            scoreMaximum: mark.outOf,
            activityProgress: 'Completed',
            gradingProgress: 'FullyGraded',
          }
        : { activityProgress: 'Initialized', gradingProgress: 'NotReady' }),
    });
  }

  async #pages<T>(
    service: keyof typeof SCOPES,
    first: URL,
    accept: string,
    Page: z.ZodType<T>,
  ): Promise<T[]> {
    const headers = { accept, authorization: await this.#authorization(service) };
    const pages: T[] = [];
    for (let url = first; pages.length < MAX_PAGES;) {
      const response = await this.#fetch(url, { headers });
      pages.push(this.#parse(Page, response));
      const next = /<([^>]+)>[^<]*;\s*rel="?next\b/i.exec(response.link)?.[1];
      if (next === undefined) return pages;
      url = this.#onHostOf(url, next);
    }
    throw this.#failure(msg`its list has more than ${MAX_PAGES} pages`);
  }

  async #post(url: URL, type: string, body: object): Promise<{ text: string }> {
    const headers = { 'content-type': type, authorization: await this.#authorization('grades') };
    return this.#fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  }

  #authorization(service: keyof typeof SCOPES): Promise<string> {
    return this.#tokens.getOrInsertComputed(service, async () => {
      const { id, clientId, publicKey, privateKey } = this.platform;
      const url = endpointOf(this.platform, 'token');
      const key = await importPKCS8(
        this.secrets.open(privateKey, platformKeyContext(id)).toString(),
        ALGORITHM,
      );
      const assertion = await new SignJWT({ iss: clientId, sub: clientId, aud: url.href, jti: randomUUID() })
        .setProtectedHeader({ alg: ALGORITHM, typ: 'JWT', kid: (publicKey as { kid: string }).kid })
        // Moodle refuses a token that its own clock dates in the future.
        .setIssuedAt('5 seconds ago')
        .setExpirationTime('5 minutes')
        .sign(key);
      const body = new URLSearchParams({
        grant_type: 'client_credentials',
        client_assertion_type: 'urn:ietf:params:oauth:client-assertion-type:jwt-bearer',
        client_assertion: assertion,
        scope: SCOPES[service],
      });
      return `Bearer ${this.#parse(AccessToken, await this.#fetch(url, { method: 'POST', body })).access_token}`;
    });
  }

  async #fetch(url: URL, init: RequestInit): Promise<{ text: string; link: string }> {
    let response: Response;
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    try {
      response = await fetch(url, {
        ...init,
        headers: { ...(init.headers as object), 'user-agent': 'DRVS' },
        redirect: 'manual',
        signal: AbortSignal.any([this.signal, AbortSignal.timeout(TIMEOUT_MS)]),
      });
      for await (const chunk of response.body ?? []) {
        bytes += chunk.length;
        if (bytes > MAX_RESPONSE_BYTES) break;
        chunks.push(chunk);
      }
    } catch (error) {
      const { message, cause } = error as Error;
      throw this.#failure((cause as NodeJS.ErrnoException | undefined)?.code ?? message);
    }
    if (bytes > MAX_RESPONSE_BYTES) throw this.#failure(msg`its response is too large`);
    const text = Buffer.concat(chunks).toString();
    if (response.ok) return { text, link: response.headers.get('link') ?? '' };
    const { status, statusText } = response;
    if (status >= 500 || status === 429) throw this.#failure(`HTTP ${status}`);
    // Moodle gives its reason in the status line, and Canvas in the body.
    const reason = (text.startsWith('{') ? text : statusText).replace(/\p{Cc}+/gu, ' ');
    const quoted = `HTTP ${status} ${reason.slice(0, MAX_QUOTED_LENGTH).toWellFormed()}`;
    throw new DrvsError(
      'StateConflict',
      msg`the platform ${this.platform.name} refused the request: ${quoted}`,
      {
        hint: "Check there that the person is a student of the course, and that the tool's services are enabled.",
      },
    );
  }

  #parse<T>(schema: z.ZodType<T>, { text }: { text: string }): T {
    const parsed = schema.safeParse(valueOr(() => JSON.parse(text), undefined));
    if (parsed.success) return parsed.data;
    throw this.#failure(msg`its response is not valid LTI 1.3`);
  }

  /** The access token goes only to the host that a signed launch has named. */
  #onHostOf(trusted: URL, reference: string): URL {
    const url = URL.parse(reference, trusted);
    if (url?.origin === trusted.origin) return url;
    throw this.#failure(msg`its response refers to another host`);
  }

  #failure(cause: Localizable): DrvsError {
    return new DrvsError(
      'NodeUnreachable',
      msg`a request to the platform ${this.platform.name} failed: ${cause}`,
      {
        hint: 'DRVS tries again automatically.',
      },
    );
  }
}

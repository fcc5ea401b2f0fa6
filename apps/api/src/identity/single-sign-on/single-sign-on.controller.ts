import { DrvsError } from '@drvs/contracts';
import { Get, Logger, Req, Res } from '@nestjs/common';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { Public } from '../../platform/access/public.js';
import { cookiePath, portalUrlOf } from '../../platform/http/base-path.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { setSessionCookie } from '../auth/auth.controller.js';
import { clientOf } from '../auth/sign-in.service.js';
import { BEGUN_FOR_MS, SingleSignOn } from './single-sign-on.service.js';

const BEGUN_COOKIE = 'drvs_sign_in';
const HERE = 'http://here.invalid';
/** As a browser reads it, percent-encoded; empty when it leads to another site. */
function resolved(path: string): string {
  const url = URL.parse(path, HERE);
  return url?.origin === HERE ? `${url.pathname}${url.search}${url.hash}` : '';
}
/** Only a path of this site may be the page to return to. */
const Next = z.object({
  next: z
    .string()
    .max(2_000)
    .regex(/^\/(?![/\\])/, 'a path of this site')
    // Browsers drop tabs and line breaks from a URL and resolve dot segments.
    .refine((path) => /^\/(?!\/)/.test(resolved(path)), 'a path of this site')
    .default('/'),
});

/** The two addresses of a sign-in by the identity provider. A browser comes here, no program. */
@RestController('api/v1/auth/oidc', 'auth')
export class SingleSignOnController {
  readonly #logger = new Logger('SingleSignOn');

  constructor(private readonly singleSignOn: SingleSignOn) {}

  @Public()
  @Get()
  @Endpoint({
    summary: 'Redirect a browser to the identity provider to sign in',
    status: 302,
    isPublic: true,
  })
  async begin(
    @ParsedQuery(Next) { next }: z.infer<typeof Next>,
    @Req() request: FastifyRequest,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    try {
      const { url, begun } = await this.singleSignOn.begin(`${addressOf(request)}/callback`, resolved(next));
      const kept = {
        path: cookiePath(request.raw),
        httpOnly: true,
        sameSite: 'lax',
        secure: request.protocol === 'https',
        maxAge: BEGUN_FOR_MS / 1_000,
      } as const;
      await reply.setCookie(BEGUN_COOKIE, begun, kept).redirect(url, 302);
    } catch (error) {
      await this.#refuse(request, reply, error);
    }
  }

  @Public()
  @Get('callback')
  @Endpoint({
    summary: "The identity provider's callback; returns a session cookie",
    status: 302,
    isPublic: true,
  })
  async finish(@Req() request: FastifyRequest, @Res() reply: FastifyReply): Promise<void> {
    const begun = request.cookies[BEGUN_COOKIE];
    void reply.clearCookie(BEGUN_COOKIE, { path: cookiePath(request.raw) });
    try {
      if (begun === undefined)
        throw new DrvsError('NotAuthenticated', 'no sign-in was started in this browser');
      const { search } = new URL(request.url, 'http://here');
      const came = new URL(`${addressOf(request)}/callback${search}`);
      const { cookie, next } = await this.singleSignOn.finish(came, begun, clientOf(request));
      setSessionCookie(request, reply, cookie);
      await reply.redirect(`${rootOf(request)}${next}`, 302);
    } catch (error) {
      await this.#refuse(request, reply, error);
    }
  }

  /** Shown on the sign-in page; what went wrong between the two servers is for the log. */
  async #refuse(request: FastifyRequest, reply: FastifyReply, error: unknown): Promise<void> {
    const { details, message } = DrvsError.from(error);
    const why = typeof details?.refused === 'string' ? details.refused : 'failed';
    this.#logger.warn(`sign-in by the identity provider, ${why}: ${message}`);
    await reply.redirect(`${rootOf(request)}/login?refused=${why}`, 302);
  }
}

const rootOf = ({ raw }: FastifyRequest): string => cookiePath(raw).replace(/\/$/, '');

/** The address of these two as the browser knows it: the provider compares it with what was registered. */
const addressOf = (request: FastifyRequest): string => `${portalUrlOf(request)}/api/v1/auth/oidc`;

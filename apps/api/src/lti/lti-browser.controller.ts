import { DrvsError } from '@drvs/contracts';
import { Get, Logger, Post, Req, Res } from '@nestjs/common';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { setSessionCookie } from '../identity/auth/auth.controller.js';
import { clientOf } from '../identity/auth/sign-in.service.js';
import { Public } from '../platform/access/public.js';
import { cookiePath, portalUrlOf } from '../platform/http/base-path.js';
import { isFromOtherPage } from '../platform/http/browser-requests.js';
import { Endpoint, RestController } from '../platform/openapi/endpoint.js';
import { RateLimits } from '../platform/rate-limits/rate-limits.js';
import { LaunchService, type Outcome } from './launch.service.js';
import { LAUNCH_KEPT_SECONDS } from './launch-tickets.js';
import { LaunchRefused, MAX_TOKEN_AGE_SECONDS } from './launch-token.js';
import { isInFrame, sendNewWindowPage } from './new-window-page.js';
import { PlatformsService } from './platforms.service.js';

/** With this prefix, an application on a neighbouring host cannot plant one. The portal reads the ticket. */
const TICKET_COOKIE = '__Host-drvs_lti';
const stateCookie = (state: string): string => `__Host-drvs_lti_${state}`;
const COOKIE = { path: '/', secure: true, httpOnly: true } as const;
/** The platform's page posts the launch. */
const CROSS_SITE_COOKIE = { ...COOKIE, sameSite: 'none' } as const;
const MAX_LOGGED_LENGTH = 500;

const Login = z.object({
  iss: z.string().max(500),
  login_hint: z.string().max(4_000),
  client_id: z.string().max(255).optional(),
  lti_message_hint: z.string().max(8_000).optional(),
});
const LaunchForm = z.object({ id_token: z.string(), state: z.string().regex(/^[\w-]{43}$/) });

const REDIRECT = { status: 303, isPublic: true };
const LOGIN = {
  description: 'Redirects to the platform. In a frame, it returns a page that offers a new window.',
  media: { type: 'text/html' },
  otherResponses: { 303: null },
  isPublic: true,
};

/** The URLs that a platform is given. Browsers come here, and each refusal leads to a page that explains it. */
@RestController('api/v1/lti', 'lti')
export class LtiBrowserController {
  readonly #logger = new Logger('LTI');

  constructor(
    private readonly launches: LaunchService,
    private readonly platforms: PlatformsService,
    private readonly limits: RateLimits,
  ) {}

  @Public()
  @Get('keys')
  @Endpoint({
    summary: 'The public keys with which platforms check the requests of DRVS',
    response: z.object({ keys: z.array(z.record(z.string(), z.string())) }),
    isPublic: true,
  })
  async keys(@Req() { ip }: FastifyRequest): Promise<{ keys: unknown[] }> {
    this.limits.chargeAnonymous(ip, undefined);
    return { keys: await this.platforms.publicKeys() };
  }

  @Public()
  @Get('login')
  @Endpoint({ summary: 'Start a launch, with the parameters in the query', ...LOGIN })
  loginByLink(@Req() request: FastifyRequest, @Res() reply: FastifyReply): Promise<void> {
    return this.#login(request, reply, request.query);
  }

  @Public()
  @Post('login')
  @Endpoint({ summary: 'Start a launch, with the parameters in a form', ...LOGIN })
  login(@Req() request: FastifyRequest, @Res() reply: FastifyReply): Promise<void> {
    return this.#login(request, reply, request.body);
  }

  @Public()
  @Post('launch')
  @Endpoint({ summary: "Take a platform's ID token, and sign its student in", ...REDIRECT })
  launch(@Req() request: FastifyRequest, @Res() reply: FastifyReply): Promise<void> {
    return this.#redirect(request, reply, async () => {
      const { id_token: token, state } = parsed(LaunchForm, request.body);
      const secret = request.cookies[stateCookie(state)];
      void reply.clearCookie(stateCookie(state), CROSS_SITE_COOKIE);
      return enter(request, reply, await this.launches.finish(token, secret, clientOf(request)));
    });
  }

  @Public()
  @Post('new-account')
  @Endpoint({ summary: 'Finish a waiting launch with a new account', ...REDIRECT })
  newAccount(@Req() request: FastifyRequest, @Res() reply: FastifyReply): Promise<void> {
    return this.#redirect(request, reply, async () => {
      const ticket = isFromOtherPage(request.raw) ? undefined : request.cookies[TICKET_COOKIE];
      return enter(request, reply, await this.launches.finishWithNewAccount(ticket ?? '', clientOf(request)));
    });
  }

  async #login(request: FastifyRequest, reply: FastifyReply, parameters: unknown): Promise<void> {
    const framed = isInFrame(request) && Login.safeParse(parameters).data;
    if (framed) return void (await sendNewWindowPage(request, reply, new URLSearchParams(framed)));
    await this.#redirect(request, reply, async () => {
      const launchUrl = `${portalUrlOf(request)}/api/v1/lti/launch`;
      const { url, state, secret } = await this.launches.begin(parsed(Login, parameters), launchUrl);
      void reply.setCookie(stateCookie(state), secret, {
        ...CROSS_SITE_COOKIE,
        maxAge: MAX_TOKEN_AGE_SECONDS,
      });
      return url.href;
    });
  }

  async #redirect(
    request: FastifyRequest,
    reply: FastifyReply,
    target: () => Promise<string>,
  ): Promise<void> {
    this.limits.chargeAnonymous(request.ip, reply);
    const url = await target().catch((error: unknown) => {
      this.#logger.warn(`a launch was refused: ${DrvsError.from(error).message.slice(0, MAX_LOGGED_LENGTH)}`);
      return inPortal(request, `/lti?refused=${error instanceof LaunchRefused ? error.reason : 'failed'}`);
    });
    await reply.redirect(url, 303);
  }
}

function enter(
  request: FastifyRequest,
  reply: FastifyReply,
  { path, session, ticket, isWaiting }: Outcome,
): string {
  if (session) setSessionCookie(request, reply, session);
  if (ticket)
    void reply.setCookie(TICKET_COOKIE, ticket, { ...COOKIE, sameSite: 'lax', maxAge: LAUNCH_KEPT_SECONDS });
  else if (!isWaiting) void reply.clearCookie(TICKET_COOKIE, COOKIE);
  return inPortal(request, path);
}

const inPortal = ({ raw }: FastifyRequest, path: string): string => cookiePath(raw).replace(/\/$/, '') + path;

function parsed<T>(schema: z.ZodType<T>, input: unknown): T {
  const { data, error } = schema.safeParse(input);
  if (!error) return data;
  // A platform reports its own refusal in these two fields.
  const { error: code = '', error_description: description = '' } = (input ?? {}) as Record<string, unknown>;
  throw new LaunchRefused('invalid', JSON.stringify([code, description, z.prettifyError(error)]));
}

import { DrvsError, LoginView, ViewerView } from '@drvs/contracts';
import { Delete, Get, Post, Req, Res } from '@nestjs/common';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { Public } from '../../platform/access/public.js';
import { cookiePath } from '../../platform/http/base-path.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { SESSION_COOKIE } from './auth.service.js';
import { MAX_PASSWORD_LENGTH } from './password.js';
import { clientOf, SignInService } from './sign-in.service.js';
import { ViewerService } from './viewer.service.js';

const Reference = z.string().min(1).max(100);
const ViewAs = z.union([z.strictObject({ tenant: Reference }), z.strictObject({ user: Reference })]);
export const Code = z.string().min(1).max(100).describe('A one-time code, or a recovery code');
export const Login = z.object({
  name: z.string().min(1).max(200),
  password: z.string().min(1).max(MAX_PASSWORD_LENGTH),
  code: Code.optional(),
});

@RestController('api/v1/auth', 'auth')
export class AuthController {
  constructor(
    private readonly signIns: SignInService,
    private readonly viewers: ViewerService,
  ) {}

  @Public()
  @Post('login')
  @Endpoint({
    summary: 'Sign in with a password; returns a session cookie and its CSRF token',
    response: LoginView,
    problems: [
      'NotAuthenticated',
      'NotAllowed',
      'AccountInactive',
      'CodeRequired',
      'CodeRejected',
      'TotpSetupRequired',
    ],
    isPublic: true,
  })
  async login(
    @ParsedBody(Login) login: z.infer<typeof Login>,
    @Req() request: FastifyRequest,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<LoginView> {
    const { viewer, csrfToken, cookie } = await this.signIns.login(login, clientOf(request));
    void reply.header('cache-control', 'no-store');
    setSessionCookie(request, reply, cookie);
    return { user: viewer, csrfToken };
  }

  @Post('logout')
  @Endpoint({ summary: 'End the session', status: 204 })
  async logout(
    @Req() request: FastifyRequest,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<void> {
    if (!request.authenticated) throw new DrvsError('NotAuthenticated', 'you are not signed in');
    await this.signIns.logout(request.authenticated);
    void reply.clearCookie(SESSION_COOKIE, { path: cookiePath(request.raw) });
  }

  @Get('me')
  @Endpoint({ summary: 'Show the current user', response: ViewerView })
  me(@Req() request: FastifyRequest): Promise<ViewerView> {
    if (!request.authenticated) throw new DrvsError('NotAuthenticated', 'you are not signed in');
    return this.viewers.viewer(request.authenticated);
  }

  @Post('view-as')
  @Endpoint({
    summary: 'View the cluster as a tenant or user, read-only, for 15 minutes',
    description: "Needs the session of a supra-administrator. It is recorded in the tenant's audit log.",
    response: ViewerView,
    problems: ['StateConflict'],
  })
  viewAs(
    @Req() request: FastifyRequest,
    @ParsedBody(ViewAs) as: z.infer<typeof ViewAs>,
  ): Promise<ViewerView> {
    if (!request.authenticated) throw new DrvsError('NotAuthenticated', 'you are not signed in');
    return this.viewers.viewAs(request.authenticated, as);
  }

  @Delete('view-as')
  @Endpoint({ summary: 'Stop viewing as a tenant or user', status: 204 })
  async endViewAs(@Req() request: FastifyRequest): Promise<void> {
    if (!request.authenticated) throw new DrvsError('NotAuthenticated', 'you are not signed in');
    await this.viewers.endViewAs(request.authenticated);
  }
}

/** HttpOnly and SameSite=Lax; Secure wherever the browser came over TLS. It ends with the browser, or when idle. */
export function setSessionCookie(request: FastifyRequest, reply: FastifyReply, cookie: string): void {
  void reply.setCookie(SESSION_COOKIE, cookie, {
    path: cookiePath(request.raw),
    httpOnly: true,
    sameSite: 'lax',
    secure: request.protocol === 'https',
  });
}

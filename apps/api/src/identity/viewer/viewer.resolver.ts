import { DrvsError, ViewerView } from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import { objectType } from '../../platform/graphql/derived-types.js';
import { cookiePath } from '../../platform/http/base-path.js';
import { Login, setSessionCookie } from '../auth/auth.controller.js';
import { AuthService, SESSION_COOKIE } from '../auth/auth.service.js';
import type { GraphqlContext } from '../auth/graphql-session.js';
import { SingleSignOn } from '../single-sign-on/single-sign-on.service.js';

const Viewer = objectType('Viewer', ViewerView);

@Resolver(() => Viewer)
export class ViewerResolver {
  constructor(
    private readonly auth: AuthService,
    private readonly singleSignOn: SingleSignOn,
  ) {}

  @Query(() => String, {
    nullable: true,
    description: 'What the identity provider is called that one may sign in by; asked without signing in',
  })
  identityProvider(): Promise<string | null> {
    return this.singleSignOn.label();
  }

  @Query(() => Viewer)
  me(@Context() { session }: GraphqlContext): Promise<ViewerView> {
    return this.auth.viewer(session.requireAuthenticated());
  }

  @Mutation(() => Viewer, { description: 'Answers the session cookie, and the CSRF token that goes with it' })
  async login(
    @Args('name') name: string,
    @Args('password') password: string,
    @Context() { session, reply }: GraphqlContext,
  ): Promise<ViewerView> {
    if (!reply) throw new DrvsError('InvalidInput', 'signing in takes a request of its own, not a WebSocket');
    Login.parse({ name, password });
    const { viewer, csrfToken, cookie } = await this.auth.login(name, password, session.request.ip);
    setSessionCookie(session.request, reply, cookie);
    return { ...viewer, csrfToken };
  }

  @Mutation(() => Viewer, {
    description:
      'A supra-administrator sees what a department or a person sees, for 15 minutes, and changes nothing',
  })
  viewAs(
    @Context() { session }: GraphqlContext,
    @Args('tenant', { type: () => String, nullable: true }) tenant?: string | null,
    @Args('user', { type: () => String, nullable: true }) user?: string | null,
  ): Promise<ViewerView> {
    const authenticated = session.requireChanger();
    if (user && !tenant) return this.auth.viewAs(authenticated, { user });
    if (tenant && !user) return this.auth.viewAs(authenticated, { tenant });
    throw new DrvsError('InvalidInput', 'say either a tenant or a user', { field: 'tenant' });
  }

  @Mutation(() => Boolean, { description: 'One is oneself again' })
  async endViewAs(@Context() { session }: GraphqlContext): Promise<boolean> {
    await this.auth.endViewAs(session.requireChanger());
    return true;
  }

  @Mutation(() => Boolean)
  async logout(@Context() { session, reply }: GraphqlContext): Promise<boolean> {
    await this.auth.logout(session.requireChanger());
    void reply?.clearCookie(SESSION_COOKIE, { path: cookiePath(session.request.raw) });
    return true;
  }
}

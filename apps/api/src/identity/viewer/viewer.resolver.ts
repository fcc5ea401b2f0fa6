import { DrvsError, ViewerView } from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import { OptionalArg } from '../../platform/graphql/arguments.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { cookiePath } from '../../platform/http/base-path.js';
import { Login, setSessionCookie } from '../auth/auth.controller.js';
import { SESSION_COOKIE } from '../auth/auth.service.js';
import type { GraphqlContext } from '../auth/graphql-session.js';
import { clientOf, SignInService } from '../auth/sign-in.service.js';
import { ViewerService } from '../auth/viewer.service.js';
import { SingleSignOn } from '../single-sign-on/single-sign-on.service.js';

const Viewer = objectType('Viewer', ViewerView);

@Resolver(() => Viewer)
export class ViewerResolver {
  constructor(
    private readonly signIns: SignInService,
    private readonly viewers: ViewerService,
    private readonly singleSignOn: SingleSignOn,
  ) {}

  @Query(() => String, {
    nullable: true,
    description: 'The name of the identity provider for single sign-on; needs no authentication',
  })
  identityProvider(): Promise<string | null> {
    return this.singleSignOn.label();
  }

  @Query(() => Viewer)
  me(@Context() { session }: GraphqlContext): Promise<ViewerView> {
    return this.viewers.viewer(session.requireAuthenticated());
  }

  @Mutation(() => Viewer, { description: 'Returns the session cookie and its CSRF token' })
  async login(
    @Args('name') name: string,
    @Args('password') password: string,
    @Context() { session, reply }: GraphqlContext,
    @OptionalArg('code', String, 'A one-time code, or a recovery code') code?: string,
  ): Promise<ViewerView> {
    if (!reply) throw new DrvsError('InvalidInput', 'sign in with an HTTP request, not over a WebSocket');
    const login = Login.parse({ name, password, code: code });
    const { viewer, csrfToken, cookie } = await this.signIns.login(login, clientOf(session.request));
    setSessionCookie(session.request, reply, cookie);
    return { ...viewer, csrfToken };
  }

  @Mutation(() => Viewer, {
    description: 'Lets a supra-administrator view the cluster as a tenant or user, read-only, for 15 minutes',
  })
  viewAs(
    @Context() { session }: GraphqlContext,
    @OptionalArg('tenant', String) tenant?: string,
    @OptionalArg('user', String) user?: string,
  ): Promise<ViewerView> {
    const authenticated = session.requireChanger();
    if (user && !tenant) return this.viewers.viewAs(authenticated, { user });
    if (tenant && !user) return this.viewers.viewAs(authenticated, { tenant });
    throw new DrvsError('InvalidInput', 'give either a department or a user', { field: 'tenant' });
  }

  @Mutation(() => Boolean, { description: 'Stops viewing as a tenant or user' })
  async endViewAs(@Context() { session }: GraphqlContext): Promise<boolean> {
    await this.viewers.endViewAs(session.requireChanger());
    return true;
  }

  @Mutation(() => Boolean)
  async logout(@Context() { session, reply }: GraphqlContext): Promise<boolean> {
    await this.signIns.logout(session.requireChanger());
    void reply?.clearCookie(SESSION_COOKIE, { path: cookiePath(session.request.raw) });
    return true;
  }
}

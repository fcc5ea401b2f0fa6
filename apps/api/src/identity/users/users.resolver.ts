import { ErrorTextsView, RestrictionView, RosterRowView, RosterView, UserView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg, withoutNulls } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { CourseAccountsService, RestrictionRequest } from './course-accounts.service.js';
import { RosterImport, RosterService } from './roster.service.js';
import { NewUser, UserChange } from './user-input.js';
import { UsersService } from './users.service.js';

const User = objectType('User', UserView);

const CreateUserInput = inputType('CreateUserInput', NewUser);

const UserConnection = connectionOf(User);

const UserChangeInput = inputType('UserChangeInput', UserChange.describe('Omitted fields are unchanged'));
type UserChangeInput = InstanceType<typeof UserChangeInput>;

const RosterRow = RosterRowView.extend({
  error: z.string().nullable(),
  hint: z.string().nullable(),
  texts: ErrorTextsView.optional(),
});
const Roster = objectType('Roster', RosterView.extend({ rows: z.array(RosterRow) }), { rows: 'RosterRow' });
type Roster = InstanceType<typeof Roster>;

const RosterInput = inputType('RosterInput', RosterImport);

const Restriction = objectType('Restriction', RestrictionView);

const RestrictionInput = inputType('RestrictionInput', RestrictionRequest);

@Resolver()
export class UsersResolver {
  constructor(
    private readonly users: UsersService,
    private readonly rosters: RosterService,
    private readonly courseAccounts: CourseAccountsService,
  ) {}

  @Query(() => UserConnection, { name: 'users' })
  async userList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<UserView>> {
    return connection(await this.users.list(actor, pageQuery(args)), 'name');
  }

  @Query(() => User, { description: 'By name or id; everybody may read their own' })
  user(@Reader() actor: Actor, @Args('name') name: string): Promise<UserView> {
    return this.users.show(actor, name);
  }

  @Mutation(() => User)
  createUser(
    @Changer() actor: Actor,
    @ParsedArg('input', CreateUserInput) input: NewUser,
  ): Promise<UserView> {
    return this.users.create(actor, input);
  }

  @Mutation(() => Roster, { description: 'Creates the users of a roster who do not exist yet' })
  async importUsers(
    @Changer() actor: Actor,
    @ParsedArg('input', RosterInput) input: RosterImport,
  ): Promise<Roster> {
    const { rows, ...notices } = await this.rosters.import(actor, input);
    return {
      rows: rows.map(({ error, ...row }) => ({
        ...row,
        error: error?.message ?? null,
        hint: error?.hint ?? null,
        texts: error?.texts,
      })),
      ...notices,
    };
  }

  @Mutation(() => User, {
    description: "A new password, role or tenant ends the user's sessions and tokens",
  })
  changeUser(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('input', { type: () => UserChangeInput }) input: UserChangeInput,
  ): Promise<UserView> {
    // Null clears these.
    const { tenant, displayName, email, expiresAt, oidcSubject, siteAccount } = input;
    const change = UserChange.parse({
      ...withoutNulls(input),
      tenant,
      displayName,
      email,
      expiresAt,
      oidcSubject,
      siteAccount,
    });
    return this.users.change(actor, name, change, null);
  }

  @Mutation(() => Restriction, { description: 'Restricts the accounts that courses created unrestricted' })
  restrictCourseAccounts(
    @Changer() actor: Actor,
    @ParsedArg('input', RestrictionInput) input: RestrictionRequest,
  ): Promise<RestrictionView> {
    return this.courseAccounts.restrict(actor, input);
  }

  @Mutation(() => String, { description: "Also removes the user's sessions and tokens; returns the name" })
  async removeUser(@Changer() actor: Actor, @Args('name') name: string): Promise<string> {
    await this.users.remove(actor, name, null);
    return name;
  }
}

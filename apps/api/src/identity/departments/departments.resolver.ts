import { DepartmentView } from '@drvs/contracts';
import { Args, Context, Mutation, Query, Resolver } from '@nestjs/graphql';
import { objectType } from '../../platform/graphql/derived-types.js';
import type { GraphqlContext } from '../auth/graphql-session.js';
import { LinkToken } from '../links/links.service.js';
import { DepartmentsService } from './departments.service.js';

const Department = objectType('Department', DepartmentView);

@Resolver()
export class DepartmentsResolver {
  constructor(private readonly departments: DepartmentsService) {}

  @Query(() => [Department], { description: 'The departments between which the session can switch' })
  myDepartments(@Context() { session }: GraphqlContext): Promise<DepartmentView[]> {
    return this.departments.list(session.requireAuthenticated());
  }

  @Mutation(() => Department, { description: "Accepts another department's invitation with this account" })
  joinDepartment(
    @Context() { session }: GraphqlContext,
    @Args('token') token: string,
  ): Promise<DepartmentView> {
    return this.departments.join(session.requireChanger(), LinkToken.parse({ token }).token);
  }

  @Mutation(() => Department)
  switchDepartment(
    @Context() { session }: GraphqlContext,
    @Args('user') user: string,
  ): Promise<DepartmentView> {
    return this.departments.switch(session.requireChanger(), user);
  }
}

import { AccountAction, AccountView, QueuePolicy } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { AccountsService } from './accounts.service.js';
import { JobPolicyService } from './job-policy.service.js';

const Account = objectType('DrvmAccount', AccountView);
const JobPolicy = objectType('JobPolicy', QueuePolicy, { licenses: 'JobLicense' });
const JobPolicyInput = inputType('JobPolicyInput', QueuePolicy, { licenses: 'JobLicenseInput' });

@Resolver()
export class PeopleResolver {
  constructor(
    private readonly accounts: AccountsService,
    private readonly policy: JobPolicyService,
  ) {}

  @Query(() => [Account], {
    description: 'The personal accounts of a linux DRVM; none where all share one account',
  })
  drvmAccounts(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<AccountView[]> {
    return this.accounts.list(actor, drvm);
  }

  @Mutation(() => Boolean, {
    description: 'Gives each person of a stopped linux DRVM an account of their own. It cannot be undone',
  })
  async convertDrvmAccounts(@Changer() actor: Actor, @IdArg('drvm') drvm: string): Promise<boolean> {
    await this.accounts.convert(actor, drvm);
    return true;
  }

  @Mutation(() => Account, {
    description: 'Retires an account, or transfers it to the user who has its name now',
  })
  reassignDrvmAccount(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('account') account: string,
    @Args('action', { description: 'retire or transfer' }) action: string,
  ): Promise<AccountView> {
    return this.accounts.reassign(
      actor,
      drvm,
      account,
      z.object({ action: AccountAction }).parse({ action }).action,
    );
  }

  @Query(() => JobPolicy)
  jobPolicy(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<QueuePolicy> {
    return this.policy.show(actor, drvm);
  }

  @Mutation(() => JobPolicy, { description: "Replaces the rules of a linux DRVM's job queue" })
  setJobPolicy(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('policy', { type: () => JobPolicyInput }) policy: object,
  ): Promise<QueuePolicy> {
    return this.policy.replace(actor, drvm, QueuePolicy.parse(structuredClone(withoutNulls(policy))));
  }
}

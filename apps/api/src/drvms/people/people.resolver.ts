import { AccountAction, AccountDiskLimit, AccountView, DiskPolicy, QueuePolicy } from '@drvs/contracts';
import { Args, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { BASE_ARGUMENT } from '../../platform/graphql/merge-edits.js';
import { AccountsService } from './accounts.service.js';
import { DiskPolicyService } from './disk-policy.service.js';
import { JobPolicyService } from './job-policy.service.js';

const Account = objectType('DrvmAccount', AccountView);
const DiskPolicyType = objectType('DiskPolicy', DiskPolicy);
const JobPolicy = objectType('JobPolicy', QueuePolicy, {
  licenses: 'JobLicense',
  partitions: 'JobPartition',
  qos: 'JobQos',
  gpuTypes: 'JobGpuType',
});
const JobPolicyInput = inputType('JobPolicyInput', QueuePolicy, {
  licenses: 'JobLicenseInput',
  partitions: 'JobPartitionInput',
  qos: 'JobQosInput',
  gpuTypes: 'JobGpuTypeInput',
});

@Resolver()
export class PeopleResolver {
  constructor(
    private readonly accounts: AccountsService,
    private readonly policy: JobPolicyService,
    private readonly disks: DiskPolicyService,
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

  @Mutation(() => Account, {
    description: "Sets the disk limit of an account. Null applies the DRVM's default",
  })
  setAccountDiskLimit(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('account') account: string,
    @Args('limitMiB', { type: () => Int, nullable: true }) limitMiB: number | null = null,
  ): Promise<AccountView> {
    return this.accounts.limitDisk(actor, drvm, account, AccountDiskLimit.parse({ limitMiB }).limitMiB);
  }

  @Query(() => DiskPolicyType, { description: "The default disk limit of a linux DRVM's people" })
  diskPolicy(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<DiskPolicy> {
    return this.disks.show(actor, drvm);
  }

  @Mutation(() => DiskPolicyType, {
    description: "Sets the default disk limit of a linux DRVM's people. Null removes it",
  })
  setDiskPolicy(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('defaultLimitMiB', { type: () => Int, nullable: true }) defaultLimitMiB: number | null = null,
  ): Promise<DiskPolicy> {
    return this.disks.replace(actor, drvm, DiskPolicy.parse({ defaultLimitMiB }));
  }

  @Query(() => JobPolicy)
  jobPolicy(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<QueuePolicy> {
    return this.policy.show(actor, drvm);
  }

  @Mutation(() => JobPolicy, { description: "Replaces the rules of a linux DRVM's job queue" })
  setJobPolicy(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArg('policy', JobPolicyInput) policy: QueuePolicy,
    @Args('base', { type: () => JobPolicyInput, ...BASE_ARGUMENT }) base?: object | null,
  ): Promise<QueuePolicy> {
    return this.policy.replace(actor, drvm, policy, base ? QueuePolicy.parse(withoutNulls(base)) : undefined);
  }
}

import {
  AccountAction,
  AccountDiskLimit,
  AccountView,
  DiskPolicy,
  DrvmView,
  QueuePolicy,
} from '@drvs/contracts';
import { Get, Param, Post, Put } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { AccountsService } from './accounts.service.js';
import { DiskPolicyService } from './disk-policy.service.js';
import { JobPolicyService } from './job-policy.service.js';

const Conversion = z.object({ accounts: z.literal('personal') });
const Reassignment = z.object({ action: AccountAction });
const Accounts = z.object({ items: z.array(AccountView) });

@RestController('api/v1/drvms/:drvm', 'drvms')
export class PeopleController {
  constructor(
    private readonly accounts: AccountsService,
    private readonly policy: JobPolicyService,
    private readonly disks: DiskPolicyService,
  ) {}

  @Get('accounts')
  @Endpoint({
    summary: 'List the personal accounts of a linux DRVM',
    description:
      'A person gets an account at their first use. The list is empty where all share one account.',
    response: Accounts,
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<z.infer<typeof Accounts>> {
    return { items: await this.accounts.list(actor, drvm) };
  }

  @Put('accounts')
  @Endpoint({
    summary: 'Give each person of a stopped linux DRVM an account of their own',
    description:
      'Its files move to the home of its owner, or to `/home/shared` if it has none. Links keep the paths of folders valid. If they cannot move, the DRVM stays as it was. A complete conversion cannot be undone. It needs `manage`.',
    response: DrvmView,
    problems: ['InvalidInput', 'StateConflict'],
  })
  convert(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(Conversion) _body: z.infer<typeof Conversion>,
  ): Promise<DrvmView> {
    return this.accounts.convert(actor, drvm);
  }

  @Post('accounts/:account/reassign')
  @Endpoint({
    summary: 'Retire a personal account, or transfer it to the user who has its name now',
    description: 'No file is deleted. It needs `manage`.',
    response: AccountView,
    problems: ['StateConflict', 'AlreadyExists', 'ContainerUnreachable'],
    idempotent: true,
  })
  reassign(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('account') account: string,
    @ParsedBody(Reassignment) { action }: z.infer<typeof Reassignment>,
  ): Promise<AccountView> {
    return this.accounts.reassign(actor, drvm, account, action);
  }

  @Put('accounts/:account/disk-limit')
  @Endpoint({
    summary: 'Set the disk limit of a personal account',
    description: 'A limit below its use deletes nothing, and stops its writers. It needs `manage`.',
    response: AccountView,
    problems: ['InvalidInput', 'StateConflict', 'ContainerUnreachable'],
  })
  limitDisk(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('account') account: string,
    @ParsedBody(AccountDiskLimit) { limitMiB }: AccountDiskLimit,
  ): Promise<AccountView> {
    return this.accounts.limitDisk(actor, drvm, account, limitMiB);
  }

  @Get('disk-policy')
  @Endpoint({ summary: "Show the default disk limit of a linux DRVM's people", response: DiskPolicy })
  showDiskPolicy(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<DiskPolicy> {
    return this.disks.show(actor, drvm);
  }

  @Put('disk-policy')
  @Endpoint({
    summary: "Set the default disk limit of a linux DRVM's people",
    description: 'It applies at once to all accounts without a limit of their own. It needs `manage`.',
    response: DiskPolicy,
    problems: ['InvalidInput', 'StateConflict'],
  })
  replaceDiskPolicy(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(DiskPolicy) policy: DiskPolicy,
  ): Promise<DiskPolicy> {
    return this.disks.replace(actor, drvm, policy);
  }

  @Get('job-policy')
  @Endpoint({ summary: "Show the rules of a linux DRVM's job queue", response: QueuePolicy })
  showPolicy(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<QueuePolicy> {
    return this.policy.show(actor, drvm);
  }

  @Put('job-policy')
  @Endpoint({
    summary: "Replace the rules of a linux DRVM's job queue",
    description: 'Jobs that were submitted before keep their time limits. It needs `manage`.',
    response: QueuePolicy,
    problems: ['InvalidInput', 'StateConflict'],
  })
  replacePolicy(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(QueuePolicy) policy: QueuePolicy,
  ): Promise<QueuePolicy> {
    return this.policy.replace(actor, drvm, policy);
  }
}

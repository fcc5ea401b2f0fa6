import { Amounts, PlanRejectionView, PlanStepWhy as PlanStepWhyView, PlanView } from '@drvs/contracts';
import { Field, Float, ID, InputType, Int } from '@nestjs/graphql';
import { z } from 'zod';
import { INTEGER_AMOUNTS, inputType, objectType } from '../../platform/graphql/derived-types.js';
import { LeaseTerms } from './lease-request.js';

export const PlanStepWhy = objectType('PlanStepWhy', PlanStepWhyView);

export const PlanRejection = objectType('PlanRejection', PlanRejectionView);

export const Plan = objectType(
  'Plan',
  PlanView.omit({ gain: true, cost: true }).extend({
    steps: z.array(PlanView.shape.steps.element.partial({ why: true })),
    rejected: z.array(PlanRejection.schema),
  }),
  { steps: 'PlanStep', outages: 'Outage' },
);
export type Plan = InstanceType<typeof Plan>;

export const CeilingInput = inputType('CeilingInput', Amounts.partial(), INTEGER_AMOUNTS);
export type CeilingInput = InstanceType<typeof CeilingInput>;

@InputType()
export class DeviceNeedInput {
  @Field() type!: string;
  @Field(() => Int, { nullable: true, defaultValue: 1 }) count!: number;
  @Field(() => [String], { nullable: true, defaultValue: [] }) traits!: string[];
}

export const LeaseInput = inputType('LeaseInput', LeaseTerms.describe('Give either the end or the duration'));
export type LeaseInput = InstanceType<typeof LeaseInput>;

@InputType()
export class CreateDrvmInput {
  @Field() name!: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true, description: 'A user, to whom the DRVM is then private' })
  owner?: string;
  @Field(() => String, { nullable: true, description: "Default: the site's defaultDvos" })
  dvos?: string;
  @Field(() => String, { nullable: true, description: 'For linux and vm: NAME or NAME@DIGEST' })
  image?: string;
  @Field(() => String, { nullable: true, description: 'For linux: a software environment' })
  environment?: string;
  @Field(() => String, {
    nullable: true,
    description: 'For linux: personal, shared or site. Default: personal, and shared with an owner',
  })
  accounts?: string;
  @Field(() => Int, { nullable: true, description: 'For vm' }) guests?: number;
  @Field(() => Int, { nullable: true, description: 'For vm: how long a guest may take to shut down' })
  shutdownSeconds?: number;
  @Field(() => String, { nullable: true, description: 'For vm: bios or uefi' }) firmware?: string;
  @Field(() => String, { nullable: true, description: 'For vm: virtio or sata' }) diskBus?: string;
  @Field(() => String, { nullable: true, description: 'For vm: virtio or e1000' }) networkCard?: string;
  @Field(() => Boolean, { nullable: true, description: 'For vm: the image is an installation CD' })
  cdrom?: boolean;
  @Field(() => String, { nullable: true, description: "For vm: cloud-init's user data" }) userData?: string;
  @Field(() => Float) cpu!: number;
  @Field(() => Int) memoryMiB!: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
  @Field(() => Int, { nullable: true }) nodeCount?: number;
  @Field(() => [String], { nullable: true }) nodeNames?: string[];
  @Field(() => Int, {
    nullable: true,
    description: 'The number of nodes that keep its state: the primary and its replicas',
  })
  replicas?: number;
  @Field(() => Boolean, { nullable: true, defaultValue: false }) exclusive!: boolean;
  @Field(() => Boolean, {
    nullable: true,
    description: 'It is created stopped, starts when it is used, and holds CPU and memory only while it runs',
  })
  onDemand?: boolean;
  @Field(() => Boolean, {
    nullable: true,
    description: 'Replicate the programs that are run in it by default',
  })
  replicate?: boolean;
  @Field(() => String, { nullable: true }) policy?: string;
  @Field(() => CeilingInput, { nullable: true, description: 'The totals up to which it may borrow' })
  ceiling?: CeilingInput;
  @Field(() => [String], { nullable: true }) require?: string[];
  @Field(() => [String], { nullable: true }) forbid?: string[];
  @Field(() => [String], { nullable: true }) tolerate?: string[];
  @Field(() => String, { nullable: true, description: 'node, rack or site' }) spreadOver?: string;
  @Field(() => [ID], { nullable: true }) affinity?: string[];
  @Field(() => [ID], { nullable: true }) antiAffinity?: string[];
  @Field(() => [DeviceNeedInput], { nullable: true }) devices?: DeviceNeedInput[];
  @Field(() => ID, { nullable: true, description: 'One of those that allocationCandidates listed' })
  candidate?: string;
  @Field(() => String, {
    nullable: true,
    description: 'refuse or wait; createDrvm does not wait, queueDrvm does',
  })
  whenFull?: string;
  @Field(() => LeaseInput, { nullable: true }) lease?: LeaseInput;
}

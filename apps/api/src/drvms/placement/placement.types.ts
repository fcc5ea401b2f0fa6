import { Amounts, PlanRejectionView, PlanStepWhy as PlanStepWhyView, PlanView } from '@drvs/contracts';
import { ID } from '@nestjs/graphql';
import { z } from 'zod';
import { INTEGER_AMOUNTS, inputType, objectType } from '../../platform/graphql/derived-types.js';
import { NewDrvm } from './drvm-request.js';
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

export const LeaseInput = inputType('LeaseInput', LeaseTerms.describe('Give either the end or the duration'));

export const DRVM_INPUT_TYPES = { affinity: ID, antiAffinity: ID, candidate: ID, devices: 'DeviceNeedInput' };

export const CreateDrvmInput = inputType(
  'CreateDrvmInput',
  NewDrvm.omit({ applications: true, nodes: true, dryRun: true }).extend({
    nodeCount: z.int().optional(),
    nodeNames: z.array(z.string()).optional(),
    replicas: NewDrvm.shape.replicas.describe(
      'The number of nodes that keep its state: the primary and its replicas',
    ),
    ceiling: CeilingInput.schema.optional().describe('The totals up to which it may borrow'),
    candidate: NewDrvm.shape.candidate.describe('One of those that allocationCandidates listed'),
    whenFull: NewDrvm.shape.whenFull.describe('createDrvm does not wait, queueDrvm does'),
  }),
  DRVM_INPUT_TYPES,
);

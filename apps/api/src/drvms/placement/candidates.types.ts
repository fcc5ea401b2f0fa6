import { CandidatesView, CandidateView, ExplanationView, WaitingView } from '@drvs/contracts';
import { Float, ID } from '@nestjs/graphql';
import { z } from 'zod';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { CreateDrvmInput, DRVM_INPUT_TYPES } from './placement.types.js';

export const Candidate = objectType('Candidate', CandidateView, {
  slices: 'CandidateSlice',
  devices: 'CandidateDevice',
  scores: 'CandidateScores',
});
export type Candidate = InstanceType<typeof Candidate>;

export const Candidates = objectType('Candidates', CandidatesView, { seed: Float, rules: 'RuleCount' });
export type Candidates = InstanceType<typeof Candidates>;

export const Explanation = objectType(
  'Explanation',
  ExplanationView.extend({
    best: CandidateView.shape.slices.describe('The slices of the best candidate, if any'),
  }),
  {
    quota: 'ExplainedQuota',
    short: 'ExplainedShortage',
    rules: 'ExplainedRule',
    nearest: 'NearestRequest',
    devices: 'NearestDevice',
  },
);
export type Explanation = InstanceType<typeof Explanation>;

export const WaitingRequest = objectType('WaitingRequest', WaitingView, { operation: ID });
export type WaitingRequest = InstanceType<typeof WaitingRequest>;

export const AllocationInput = inputType(
  'AllocationInput',
  CreateDrvmInput.schema
    .omit({ name: true, owner: true, candidate: true, whenFull: true, lease: true })
    .extend({
      seed: z.number().optional().describe('Breaks ties; for allocationCandidates only'),
      limit: z.int().optional().describe('The maximum number of candidates'),
    })
    .describe('A hypothetical DRVM'),
  DRVM_INPUT_TYPES,
);

import { CandidatesView, CandidateView, ExplanationView, WaitingView } from '@drvs/contracts';
import { Field, Float, ID, InputType, Int, OmitType } from '@nestjs/graphql';
import { objectType } from '../../platform/graphql/derived-types.js';
import { CreateDrvmInput } from './placement.types.js';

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

@InputType({ description: 'A hypothetical DRVM' })
export class AllocationInput extends OmitType(CreateDrvmInput, [
  'name',
  'owner',
  'candidate',
  'whenFull',
  'lease',
] as const) {
  @Field(() => Float, { nullable: true, description: 'Breaks ties; for allocationCandidates only' })
  seed?: number;
  @Field(() => Int, { nullable: true, description: 'The maximum number of candidates' }) limit?: number;
}

import { Field, Float, ID, InputType, Int, ObjectType, OmitType } from '@nestjs/graphql';
import { Amounts } from '../../platform/graphql/common.types.js';
import { CreateDrvmInput } from './placement.types.js';

@ObjectType()
export class CandidateDevice {
  @Field() key!: string;
  @Field() type!: string;
}

@ObjectType()
export class CandidateSlice extends Amounts {
  @Field() node!: string;
  @Field(() => Int) index!: number;
  @Field(() => [CandidateDevice]) devices!: CandidateDevice[];
}

@ObjectType({ description: 'Each from 0 to 1' })
export class CandidateScores {
  @Field(() => Float) fit!: number;
  @Field(() => Float) domains!: number;
  @Field(() => Float) network!: number;
  @Field(() => Float) fragmentation!: number;
  @Field(() => Float) energy!: number;
  @Field(() => Float) total!: number;
}

@ObjectType({ description: 'A set of slices that would hold the DRVM' })
export class Candidate {
  @Field(() => ID) id!: string;
  @Field(() => Int) rank!: number;
  @Field(() => [CandidateSlice]) slices!: CandidateSlice[];
  @Field(() => CandidateScores) scores!: CandidateScores;
}

@ObjectType()
export class RuleCount {
  @Field() rule!: string;
  @Field(() => Int) nodes!: number;
}

@ObjectType()
export class Candidates {
  @Field() tenant!: string;
  @Field(() => Float, { description: 'With the same seed on the same cluster the same candidates come' })
  seed!: number;
  @Field() snapshot!: string;
  @Field() expiresAt!: string;
  @Field(() => [Candidate]) candidates!: Candidate[];
  @Field(() => [RuleCount]) rules!: RuleCount[];
}

@ObjectType()
export class ExplainedQuota {
  @Field() class!: string;
  @Field(() => Float) quota!: number;
  @Field(() => Float) used!: number;
  @Field(() => Float) requested!: number;
}

@ObjectType()
export class ExplainedShortage {
  @Field() class!: string;
  @Field(() => Float) requested!: number;
  @Field(() => Float) available!: number;
}

@ObjectType()
export class ExplainedRule extends RuleCount {
  @Field() words!: string;
  @Field() change!: string;
}

@ObjectType()
export class NearestDevice {
  @Field() type!: string;
  @Field(() => Int) count!: number;
}

@ObjectType({ description: 'The largest request not above the one asked for that would be accepted now' })
export class NearestRequest extends Amounts {
  @Field(() => Int) nodes!: number;
  @Field(() => [NearestDevice]) devices!: NearestDevice[];
}

@ObjectType()
export class Explanation {
  @Field({ description: 'now, not-now or never' }) verdict!: string;
  @Field() message!: string;
  @Field(() => String, { nullable: true }) hint!: string | null;
  @Field(() => [ExplainedQuota]) quota!: ExplainedQuota[];
  @Field(() => [ExplainedShortage]) short!: ExplainedShortage[];
  @Field(() => [ExplainedRule]) rules!: ExplainedRule[];
  @Field(() => NearestRequest, { nullable: true }) nearest!: NearestRequest | null;
  @Field(() => [CandidateSlice], { description: 'Of the best candidate, where there is one' })
  best!: CandidateSlice[];
}

@ObjectType({ description: 'A creation that waits for room' })
export class WaitingRequest {
  @Field(() => ID) id!: string;
  @Field() tenant!: string;
  @Field() name!: string;
  @Field() state!: string;
  @Field(() => Int, { nullable: true }) position!: number | null;
  @Field() reason!: string;
  @Field(() => Int) attempts!: number;
  @Field(() => String, { nullable: true }) notBefore!: string | null;
  @Field(() => String, { nullable: true }) nextLookAt!: string | null;
  @Field() requestedBy!: string;
  @Field() createdAt!: string;
  @Field(() => String, { nullable: true }) endedAt!: string | null;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field(() => ID, { nullable: true }) operation!: string | null;
}

@InputType({ description: 'A DRVM that may never be made' })
export class AllocationInput extends OmitType(CreateDrvmInput, [
  'name',
  'candidate',
  'whenFull',
  'lease',
] as const) {
  @Field(() => Float, { nullable: true, description: 'Decides between equals; of candidates only' })
  seed?: number;
  @Field(() => Int, { nullable: true, description: 'Candidates at most' }) limit?: number;
}

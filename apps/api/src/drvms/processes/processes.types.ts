import { MigrationPreview as MigrationPreviewView, ProcessRow } from '@drvs/contracts';
import { Field, Float, InputType, Int, ObjectType } from '@nestjs/graphql';
import { objectType } from '../../platform/graphql/derived-types.js';

export const Process = objectType('Process', ProcessRow.omit({ endpoint: true }));
export type Process = InstanceType<typeof Process>;

export const MigrationPreview = objectType(
  'MigrationPreview',
  MigrationPreviewView.describe('The expected cost of a migration'),
  {
    checks: 'MigrationCheck',
  },
);
export type MigrationPreview = InstanceType<typeof MigrationPreview>;

@ObjectType({ description: 'A page of the processes of a DRVM' })
export class ProcessPage {
  @Field(() => Int, { description: 'The total number of processes' }) all!: number;
  @Field(() => Int, { description: 'The number that match the search' }) found!: number;
  @Field(() => [Process]) processes!: Process[];
  @Field(() => Process, { nullable: true, description: 'The process requested by pid' })
  chosen!: Process | null;
}

@ObjectType()
export class Output {
  @Field() text!: string;
  @Field(() => Float) nextOffset!: number;
  @Field(() => Float) lost!: number;
  @Field(() => Int, { nullable: true }) exitCode!: number | null;
  @Field(() => String, { nullable: true }) signal!: string | null;
}

@ObjectType()
export class OutputChunk {
  @Field() stream!: string;
  @Field(() => Float) offset!: number;
  @Field(() => Float, { description: 'Where to resume; a later offset in the next chunk means lost output' })
  nextOffset!: number;
  @Field() text!: string;
  @Field(() => Int, { nullable: true, description: 'Set in the last chunk, when the process has ended' })
  exitCode!: number | null;
  @Field(() => String, { nullable: true }) signal!: string | null;
}

@InputType()
export class VariableInput {
  @Field() name!: string;
  @Field() value!: string;
}

@InputType()
export class DirectoryInput {
  @Field() path!: string;
  @Field() as!: string;
}

@InputType()
export class RunProgramInput {
  @Field({ description: 'A path inside the DRVM' }) program!: string;
  @Field(() => [String], { nullable: true, defaultValue: [] }) args!: string[];
  @Field(() => String, { nullable: true }) name?: string;
  @Field(() => [VariableInput], { nullable: true, defaultValue: [] }) env!: VariableInput[];
  @Field(() => [DirectoryInput], { nullable: true }) directories?: DirectoryInput[];
  @Field(() => String, { nullable: true }) stdinPath?: string;
  @Field(() => String, { nullable: true }) node?: string;
  @Field(() => Boolean, { nullable: true, description: 'Restart it from the beginning if its node is lost' })
  restart?: boolean;
  @Field(() => Boolean, {
    nullable: true,
    description:
      'Keep a backup of it on another node, where it continues if its node is lost; default: as the DRVM says',
  })
  replicate?: boolean;
  @Field(() => Int, { nullable: true, description: 'Save it this often, and resume it if its node is lost' })
  checkpointEverySeconds?: number;
  @Field(() => Int, { nullable: true, description: 'Wait in the job queue for this many CPUs' })
  cpus?: number;
  @Field(() => Int, { nullable: true, description: 'Wait in the job queue for this much memory' })
  memoryMiB?: number;
  @Field(() => String, { nullable: true }) requestKey?: string;
}

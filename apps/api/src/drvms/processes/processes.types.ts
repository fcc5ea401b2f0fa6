import { MigrationPreview as MigrationPreviewView, ProcessRow, StartProcess } from '@drvs/contracts';
import { Field, Float, Int, ObjectType } from '@nestjs/graphql';
import { z } from 'zod';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';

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

export const RunProgramInput = inputType(
  'RunProgramInput',
  StartProcess.pick({
    args: true,
    name: true,
    directories: true,
    stdinPath: true,
    node: true,
    replicate: true,
    checkpointEverySeconds: true,
    cpus: true,
    memoryMiB: true,
    requestKey: true,
  }).extend({
    program: z.string().describe('A path inside the DRVM'),
    env: z.array(z.object({ name: z.string(), value: z.string() })).optional(),
    restart: z.boolean().optional().describe('Restart it from the beginning if its node is lost'),
  }),
  { env: 'VariableInput', directories: 'DirectoryInput' },
);
export type RunProgramInput = InstanceType<typeof RunProgramInput>;

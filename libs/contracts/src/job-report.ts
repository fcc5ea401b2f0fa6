/** What a job's page shows beyond its row. */
import { z } from 'zod';

export const JobWait = z
  .object({
    jobsAhead: z.int().describe('Waiting jobs with a higher priority'),
    free: z
      .array(z.object({ node: z.string(), cpus: z.int(), memoryMiB: z.int(), gpus: z.int() }))
      .describe('What each node that takes jobs has free'),
    dependsOn: z.array(z.string()).describe('The unmet terms of its dependency, such as afterok:12'),
    notBefore: z.string().nullable(),
  })
  .describe('The facts behind the reason of a waiting job');
export type JobWait = z.infer<typeof JobWait>;

export const JobSuggestion = z
  .object({
    cpus: z.int().nullable(),
    memoryMiB: z.int().nullable().describe('On each node'),
    timeLimitSeconds: z.int().nullable(),
  })
  .describe('A better request for the same work. Null: the request was fitting, or the run does not tell');
export type JobSuggestion = z.infer<typeof JobSuggestion>;

export const JobArray = z
  .object({
    count: z.int().describe('All its elements, including those that are left only in the job history'),
    states: z.array(
      z.object({
        state: z.string().describe('As in a job'),
        count: z.int(),
        indexes: z.string().meta({ example: '1-3,7' }),
      }),
    ),
    hasForgottenFailure: z
      .boolean()
      .describe('An element that did not complete is left only in the job history, and is not in `states`'),
  })
  .describe('The elements of a job array, by state');
export type JobArray = z.infer<typeof JobArray>;

export const JobReport = z
  .object({
    directory: z.string().describe('In which it runs'),
    project: z.string().nullable(),
    ranks: z.int().describe("Slurm's tasks"),
    nodeCount: z.int(),
    scratchMiB: z.int().nullable(),
    reservedCpus: z.number().describe("Its CPUs as real ones, since a slice's share of a node is rounded up"),
    wait: JobWait.nullable(),
    stepSeconds: z.int().describe('The length of each sample'),
    samples: z
      .array(
        z.object({
          cpus: z.number().nullable().describe('The mean; null where nothing was recorded'),
          memoryMiB: z.number().nullable().describe('The peak'),
        }),
      )
      .describe('Over its elapsed time; at most 120'),
    moves: z
      .array(
        z.object({
          elapsedSeconds: z.int(),
          from: z.string(),
          to: z.string().nullable().describe('Null: it was saved to the pool'),
        }),
      )
      .describe('The latest 20'),
    cpuEfficiency: z.number().nullable().describe('Used CPU time as a share of the reserved, from 0 to 1'),
    memoryEfficiency: z.number().nullable().describe('Peak memory as a share of the reserved'),
    suggestion: JobSuggestion,
    array: JobArray.optional().describe('Present if the request names a whole array, such as 12'),
  })
  .describe('Why a job waits, and how it has used its request');
export type JobReport = z.infer<typeof JobReport>;

export const JobScript = z.object({
  text: z.string().describe('As it was submitted; bytes that are not UTF-8 become U+FFFD'),
  args: z.array(z.string()),
  options: z
    .array(z.string())
    .nullable()
    .describe("Those of sbatch's command line. Null for a job of a release before 0.5"),
  maySubmitAgain: z.boolean().describe('Whether the caller may pass the job as `like` to a submission'),
});
export type JobScript = z.infer<typeof JobScript>;

import { z } from 'zod';

export const DvosKindView = z
  .object({
    name: z.string(),
    programFormat: z.string().describe('The file name extension of its programs'),
    memoryOverheadMiB: z.int().describe('Of each slice, for the DVOS itself'),
    migration: z.boolean().describe('Running programs can move between nodes'),
    replicas: z.boolean(),
    consoles: z.boolean(),
    snapshots: z.boolean(),
    runHistory: z.boolean().describe('The programs that users start are recorded, with their output'),
    slurmJobs: z.boolean().optional().describe("It has a queue that takes Slurm's scripts"),
    logins: z.boolean().optional().describe('People reach it with SSH and web applications'),
    guests: z.boolean().optional().describe('Its programs run in virtual machines'),
    suspension: z.boolean().describe('A DRVM can be suspended and resumed with its programs'),
    nativePrograms: z
      .boolean()
      .describe('Its programs are machine code; a tenant needs the kind in its allowedDvos'),
    pooledFiles: z.boolean().describe('Its files are in a storage pool, and survive the loss of any node'),
    filesRoot: z.string().describe('The directory that the file API reaches'),
    uploadFolder: z.string().describe('Where to upload a program or an input file for one run'),
  })
  .describe('A kind of DVOS and its capabilities');
export type DvosKindView = z.infer<typeof DvosKindView>;

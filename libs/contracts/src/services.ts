/** Jobs that the queue starts again: services, which always run, and the entries of crontabs. */
import { z } from 'zod';
import { ApplicationJob } from './applications.js';
import type { ContainerContracts } from './method-contract.js';
import { LocalizableView } from './views/common.js';

/** Each has a line in the `/etc/hosts` of all tasks. */
export const MAX_SERVICES = 256;
export const MAX_CRONTAB_BYTES = 32 * 1_024;

export const ServiceName = z
  .string()
  .regex(
    /^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$/,
    'expected up to 30 small letters, digits and hyphens, beginning with a letter',
  )
  .refine((name) => !/^(localhost|task-\d+)$/.test(name), 'this host name is reserved');

/** The gateway knows a service by its job, so a later service of the same name gets another origin. */
export const serviceApplicationOf = (job: number): string => `service-${job}`;
/** Undefined for any other application. */
export const serviceJobOf = (application: string | number): number | undefined =>
  Number(/^service-([1-9]\d{0,9})$/.exec(String(application))?.[1]) || undefined;

const Word = z
  .string()
  .max(16_384)
  .regex(/^[^\0]*$/, 'it cannot contain a NUL character');

export const AddService = ApplicationJob.omit({ minutes: true }).extend({
  name: ServiceName.describe('Also its host name in the DRVM').meta({ example: 'web' }),
  command: z
    .array(Word)
    .min(1)
    .max(256)
    .refine(([program]) => program !== '', 'the program has no name')
    .describe('The program and its arguments. It must stay in the foreground')
    .meta({ example: ['python3', '-m', 'http.server'] }),
  env: z
    .array(Word.regex(/^[^=]+=/, 'expected NAME=value'))
    .max(256)
    .optional()
    .describe('Environment variables, each as NAME=value')
    .meta({ example: ['TZ=UTC'] }),
  directory: Word.optional().describe('Its working directory. The default is your home'),
  port: z.int().min(1).max(65_535).optional().describe('Its HTTP port, to which the gateway leads'),
  sharedWith: z.string().min(1).max(100).optional().describe('One of your projects, whose members reach it'),
});
export type AddService = z.infer<typeof AddService>;

export const ServiceAction = z.enum(['restart', 'stop', 'remove']);
export type ServiceAction = z.infer<typeof ServiceAction>;

export const ServiceRow = z
  .object({
    name: z.string(),
    user: z.string().describe('Its owner'),
    command: z.string(),
    state: z
      .enum(['waiting', 'running', 'crashed', 'stopping', 'stopped'])
      .describe('waiting: in the job queue. crashed: it starts again at `nextStartAt`'),
    reason: z.string().nullable().describe("Why it waits, in Slurm's terms"),
    detail: z.string().nullable().describe('Why it does not run'),
    detailText: LocalizableView.optional().describe('The detail, for translation'),
    job: z.int().describe('The id of its job, which stays the same'),
    pid: z.int().nullable(),
    node: z.string().nullable(),
    startedAt: z.string().nullable().describe('Of its present run'),
    nextStartAt: z.string().nullable(),
    restarts: z.int(),
    cpus: z.int(),
    memoryMiB: z.int(),
    port: z.int().nullable(),
    sharedWith: z.string().nullable().describe('The project whose members reach it'),
    application: z
      .string()
      .nullable()
      .describe('The application under which you can open it, if it has a port and you may reach it'),
  })
  .describe('A command that the job queue keeps running');
export type ServiceRow = z.infer<typeof ServiceRow>;

export const Crontab = z
  .object({
    text: z.string().nullable().describe('As `scrontab -l` prints it; null without a crontab'),
    timeZone: z.string().describe('That of its times, except after a CRON_TZ line'),
  })
  .describe("A person's recurring jobs");
export type Crontab = z.infer<typeof Crontab>;

export const SetCrontab = z.object({
  text: z
    .string()
    .max(MAX_CRONTAB_BYTES)
    .describe("In the format of Slurm's scrontab. An empty text removes the crontab")
    .meta({ example: '@daily ./backup.sh\n' }),
});
export type SetCrontab = z.infer<typeof SetCrontab>;

const Person = z.object({ user: z.string(), personId: z.string().optional() });

export const ServiceMethods = {
  'service.add': {
    policy: { rights: 'account', retry: 'unsafe', route: 'primary', feature: 'slurmJobs' },
    params: Person.extend({ service: AddService }),
    result: ServiceRow,
  },
  'service.list': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: Person,
    result: z.array(ServiceRow),
  },
  'service.control': {
    policy: { rights: 'person', retry: 'unsafe', route: 'primary', feature: 'slurmJobs' },
    tags: ['controlOnly'],
    params: Person.extend({ name: z.string(), action: ServiceAction }),
    result: ServiceRow,
  },
  /** Before a stop of the DRVM: tells the services to end, and starts none for a minute. Call it until none is left. */
  'service.shutDown': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['keepsFiles', 'routine'],
    params: z.object({}),
    result: z.object({ left: z.int() }),
  },
  'crontab.read': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    tags: ['routine'],
    params: Person,
    result: Crontab,
  },
  'crontab.write': {
    policy: { rights: 'account', retry: 'safe', route: 'primary', feature: 'slurmJobs' },
    params: Person.extend(SetCrontab.shape),
    result: Crontab,
  },
} as const satisfies ContainerContracts;

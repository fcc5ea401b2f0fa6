import { z } from 'zod';
import { Timestamp } from './common.js';

export const SshKeyView = z.object({
  id: z.string(),
  name: z.string(),
  type: z.string(),
  fingerprint: z.string(),
  createdAt: Timestamp,
  lastUsedAt: Timestamp.nullable(),
});
export type SshKeyView = z.infer<typeof SshKeyView>;

export const SshServerView = z.object({
  port: z.int().nullable().describe("On the API's host; null if SSH is off"),
  hostKey: z.string().describe('As in known_hosts, without the host'),
  fingerprint: z.string(),
});
export type SshServerView = z.infer<typeof SshServerView>;

export const StartProgressView = z.object({
  state: z
    .enum(['waiting', 'starting', 'installing', 'launching', 'ready'])
    .describe(
      'Ask again until it is `ready`. The first two are about the DRVM, the next two about an application',
    ),
  position: z.int().nullable().describe('While it waits for room: its place in the line, from 1'),
  url: z.string().nullable().describe('Of an application that is ready. It works once, within a minute'),
  job: z.string().nullable().describe('While an application is `waiting` in the job queue: its job'),
  reason: z.string().nullable().describe("Why that job waits, in Slurm's terms"),
});
export type StartProgressView = z.infer<typeof StartProgressView>;

export const ApplicationView = z.object({
  name: z.string().meta({ example: 'jupyterlab' }),
  title: z.string(),
  state: z
    .enum(['stopped', 'queued', 'running', 'unknown'])
    .describe("Of the caller's instance. It is `unknown` while the DRVM is suspended or does not respond"),
  job: z.string().nullable().describe('If that instance is a job'),
  isOutdated: z.boolean().describe('The software environment has changed, and the instance needs a restart'),
});
export type ApplicationView = z.infer<typeof ApplicationView>;

export const DepartmentView = z.object({
  tenant: z.string().nullable(),
  user: z.string().describe("The person's user name there"),
  isCurrent: z.boolean(),
});
export type DepartmentView = z.infer<typeof DepartmentView>;

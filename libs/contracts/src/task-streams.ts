/**
 * Byte streams into a DRVM, for SSH, applications and forwarded ports. Every call names its offset and can be repeated, so a stream outlasts
 * a migration, a move of the primary, a suspension and a restart of an agent. It ends when its task or the primary is lost.
 */
import { z } from 'zod';
import { ApplicationId, ApplicationJob, ApplicationName, SiteApplication } from './applications.js';
import type { ContainerContracts } from './method-contract.js';

const Stream = z.object({ stream: z.uuid() });
const Position = Stream.extend({ offset: z.int().min(0) });
const Port = z.int().min(1).max(65_535);
const Person = z.string().min(1).max(255);
/** A person's instance of an application. Without `user`, the first instance. */
const Instance = z.object({ name: ApplicationId, user: Person.optional() });
const StartState = z.object({
  state: z.enum(['installing', 'launching', 'ready']),
  /** Its job, while that waits in the queue. */
  queued: z.object({ job: z.string(), reason: z.string().nullable() }).optional(),
});
export type ApplicationStartState = z.infer<typeof StartState>;

/** The name of a node, or that of a task. */
const Host = z.string().min(1).max(255);
/** A command, or else a shell, in the person's login task. The stream carries `LoginFrame`s. */
const Session = z.object({
  kind: z.literal('session'),
  user: Person,
  command: z.string().max(131_000).optional(),
  /** Runs in place of `command`. */
  subsystem: z.literal('sftp').optional(),
  env: z.record(z.string(), z.string()),
  terminal: z.object({ rows: z.int(), columns: z.int() }).optional(),
});

export const StreamTarget = z.discriminatedUnion('kind', [
  /** The task that listens on the port; the person's login task is tried first. */
  z.object({ kind: z.literal('port'), port: Port, user: Person }),
  /** As `port.connect` chooses the task. */
  z.object({ kind: z.literal('forward'), port: Port, pid: z.int().optional(), user: Person.optional() }),
  /** Another host, from the person's login task and so within the DRVM's network grants. */
  z.object({ kind: z.literal('host'), address: z.union([z.ipv4(), z.ipv6()]), port: Port, user: Person }),
  Instance.extend({ kind: z.literal('application') }),
  /** The HTTP port of the service with this job, if the person may reach it. */
  z.object({ kind: z.literal('service'), job: z.int(), user: Person }),
  Session,
  /** The first of the person's running jobs at `host` that listens on the port, or the service of that name. A refusal may have a `JobHost` as `details.jobHost`. */
  z.object({
    kind: z.literal('job'),
    host: Host,
    port: Port,
    user: Person,
    preferredPid: z.int().optional(),
  }),
  /** A session as a step of the person's job at `host`. */
  Session.extend({ kind: z.literal('job-session'), host: Host }),
]);
export type StreamTarget = z.infer<typeof StreamTarget>;
export type SessionTarget = Extract<StreamTarget, { kind: 'session' | 'job-session' }>;
export const isSession = (target: StreamTarget): target is SessionTarget =>
  target.kind === 'session' || target.kind === 'job-session';

/** What a host name stands for: the task of the person's newest job there, or a node of the DRVM on which they have none. */
export const JobHost = z.object({ name: Host, hasJob: z.boolean() });
export type JobHost = z.infer<typeof JobHost>;

/** A stream is closed when it has had no call for this long. */
export const STREAM_ABANDONED_MS = 180_000;

export const StreamMethods = {
  'stream.open': {
    policy: { rights: 'account', retry: 'safe', route: 'link', feature: 'logins' },
    tags: ['entersGuest', 'gateway', 'waits'],
    params: Stream.extend({ target: StreamTarget }),
    result: z.object({ pid: z.int().optional() }),
  },
  /** Acknowledges the bytes before `offset`. The body has the next ones, or none after some seconds. */
  'stream.read': {
    // Only the caller that opened the stream knows its random name.
    policy: { rights: 'api', retry: 'safe', route: 'blocks', feature: 'logins' },
    tags: ['gateway', 'returnsBody', 'routine', 'waits'],
    params: Position,
    result: z.object({ isEnd: z.boolean() }),
  },
  /** Takes what fits of the body within some seconds. `isEnd` holds once all of it is taken. */
  'stream.write': {
    policy: { rights: 'api', retry: 'safe', route: 'blocks', feature: 'logins' },
    tags: ['gateway', 'routine', 'waits'],
    params: Position.extend({
      isEnd: z.boolean(),
      /** Counts an upload of this size against the disk limit first, and fails if it does not fit. */
      reserveBytes: z.int().min(0).optional(),
    }),
    /** With `isClosed`, the task has closed the connection, and the bytes were discarded. */
    result: z.object({ nextOffset: z.int(), isClosed: z.boolean().optional() }),
  },
  'stream.close': {
    policy: { rights: 'api', retry: 'safe', route: 'link', feature: 'logins' },
    tags: ['gateway'],
    params: Stream,
    result: z.object({}),
  },
  /** Starts the person's instance unless it runs, and waits some seconds for it to listen. Call it again until it is `ready`. */
  'application.start': {
    policy: { rights: 'account', retry: 'safe', route: 'link', feature: 'logins' },
    tags: ['entersGuest', 'gateway', 'waits'],
    /** With `isReload`, an instance whose job has ended is not replaced by one outside the queue. */
    params: z.object({ name: ApplicationId, user: Person, isReload: z.boolean().optional() }),
    result: StartState,
  },
  /** As `application.start`, as a job or for an application of the site. An earlier release would ignore those fields there. */
  'application.launch': {
    policy: { rights: 'account', retry: 'safe', route: 'primary', feature: 'logins' },
    tags: ['entersGuest', 'waits'],
    params: z.object({
      name: ApplicationId,
      user: Person,
      personId: z.string().optional(),
      definition: SiteApplication.optional(),
      job: ApplicationJob.optional(),
    }),
    result: StartState,
  },
  /** The person's instances that run or wait in the queue. */
  'application.list': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'logins' },
    tags: ['routine'],
    params: z.object({ user: Person }),
    result: z.array(
      z.object({
        name: z.string(),
        title: z.string(),
        isQueued: z.boolean(),
        job: z.string().optional(),
        isOutdated: z.boolean().optional(),
      }),
    ),
  },
  /** How many processes of the person's instance were killed for lack of memory since it started or moved, and whether it needs a restart. */
  'application.memoryKills': {
    policy: { rights: 'person', retry: 'safe', route: 'link', feature: 'logins' },
    tags: ['gateway', 'routine'],
    params: z.object({ name: ApplicationName, user: Person }),
    result: z.object({ count: z.int(), isOutdated: z.boolean().optional() }),
  },
  /** Stops the person's instance. With `orAll`, a person who has none stops everybody's. */
  'application.stop': {
    policy: { rights: 'person', retry: 'unsafe', route: 'primary', feature: 'logins' },
    params: Instance.extend({ orAll: z.boolean().optional() }),
    result: z.object({}),
  },
} as const satisfies ContainerContracts;

/** A frame is a type (1 byte), the body's length (3) and the body. libs/dvos/native/login.h is the other side. */
export const LoginFrame = {
  stdin: 0,
  stdout: 1,
  stderr: 2,
  key: 3,
  start: 4,
  endOfInput: 5,
  resize: 6,
  signal: 7,
  exit: 8,
} as const;

/** @param body bytes, or numbers of four bytes each */
export function loginFrame(type: number, body: Uint8Array | readonly number[] = []): Uint8Array {
  const length = body instanceof Uint8Array ? body.length : 4 * body.length;
  const frame = new Uint8Array(4 + length);
  const view = new DataView(frame.buffer);
  view.setUint32(0, (type << 24) | length);
  if (body instanceof Uint8Array) frame.set(body, 4);
  else for (const [index, word] of body.entries()) view.setUint32(4 + 4 * index, word);
  return frame;
}

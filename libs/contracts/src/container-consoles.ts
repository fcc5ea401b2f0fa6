/** The consoles of a DRVM, and their methods. */

import { z } from 'zod';
import { ExitStatus } from './exit-status.js';
import type { ContainerContracts } from './method-contract.js';

/** A terminal of the DRVM with what runs in it: `/dev/ttyN` there. It stays without viewers. */
export const ConsoleRow = z.object({
  console: z.int(),
  /** Of the first process of its session: when that ends, so does the console. */
  pid: z.int(),
  command: z.string(),
  rows: z.int(),
  columns: z.int(),
  /** Attached now. */
  viewers: z.int(),
  startedAt: z.string(),
});
export type ConsoleRow = z.infer<typeof ConsoleRow>;

const TerminalSide = z.int().min(1).max(1000);

/** What is to run in a new console. */
export const OpenConsole = z.object({
  /** A path inside the DRVM, and its arguments. Empty: a login shell. */
  command: z.array(z.string().max(131_072)).max(4096).default([]),
  /** Who works there: the name of the home directory. */
  user: z.string().min(1).max(255).default('root'),
  env: z.record(z.string(), z.string()).default({}),
  node: z.string().nullable().default(null),
  avoid: z.array(z.string()).max(1024).default([]),
  rows: TerminalSide.default(24),
  columns: TerminalSide.default(80),
  /** Whether what is typed is shown, and lines end as on a screen: not where a program types and reads. */
  echo: z.boolean().default(true),
  login: z
    .boolean()
    .optional()
    .describe(
      "In a linux or vm DRVM, a shell joins the person's login task, so tmux and nohup outlive it. False gives it a task of its own",
    ),
});
export type OpenConsole = z.infer<typeof OpenConsole>;

export const ConsoleSize = z.object({ rows: TerminalSide, columns: TerminalSide });

/** What a client of a console's WebSocket says first: `offset` of the byte to go on at, null for the present screen. */
export const ConsoleFirst = ConsoleSize.extend({ offset: z.number().min(0).nullable().default(null) });
export type ConsoleFirst = z.infer<typeof ConsoleFirst>;

export const ConsoleMethods = {
  /** A terminal, and a process whose standard streams it is. */
  'console.open': {
    policy: { rights: 'account', retry: 'unsafe', route: 'primary', feature: 'consoles' },
    tags: ['activity', 'entersGuest'],
    params: OpenConsole,
    result: ConsoleRow,
  },
  'console.list': {
    policy: { rights: 'person', retry: 'safe', route: 'primary', feature: 'consoles' },
    tags: ['listsTasks', 'routine'],
    params: z.object({}),
    result: z.array(ConsoleRow),
  },
  /**
   * What the console shows, until it ends. Chunks: {offset} + bytes, the first one at once. `offset` null: from where
   * the present screen begins. `lost`: bytes between `offset` and the part that is kept.
   */
  'console.attach': {
    policy: { rights: 'console', retry: 'resume', route: 'primary', feature: 'consoles' },
    tags: ['routine', 'waits'],
    params: z.object({
      console: z.int(),
      offset: z.number().nullable().default(null),
      rows: TerminalSide.optional(),
      columns: TerminalSide.optional(),
    }),
    result: z.object({ lost: z.number(), exit: ExitStatus.nullable() }),
  },
  /** The body is typed. Fewer bytes are taken when what runs there does not read: the rest is to be sent again. */
  'console.input': {
    policy: { rights: 'console', retry: 'unsafe', route: 'blocks', feature: 'consoles' },
    tags: ['activity', 'routine'],
    params: z.object({ console: z.int() }),
    result: z.object({ taken: z.int() }),
  },
  'console.resize': {
    policy: { rights: 'console', retry: 'safe', route: 'primary', feature: 'consoles' },
    tags: ['routine'],
    params: z.object({ console: z.int(), rows: TerminalSide, columns: TerminalSide }),
    result: z.object({}),
  },
  /** Hangs up: what runs there gets SIGHUP. */
  'console.close': {
    policy: { rights: 'console', retry: 'unsafe', route: 'primary', feature: 'consoles' },
    params: z.object({ console: z.int() }),
    result: z.object({}),
  },
} as const satisfies ContainerContracts;

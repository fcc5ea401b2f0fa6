import { DrvsError } from '@drvs/contracts';
import { z } from 'zod';
import { words } from './frames.js';

/** Arguments, environment and directory together. Linux's own limit is usually 2 MiB. */
const MAX_COMMAND_BYTES = 2 * 1024 * 1024;
const STREAMS = ['stdin', 'stdout', 'stderr'] as const;
const HAS_STDIN = 8;
const IS_CONSOLE = 16;

/** Where an `on` command waits for the task that it started. */
export const Caller = z.object({ address: z.string(), port: z.int(), token: z.string() });
export type Caller = z.infer<typeof Caller>;

export interface Command {
  readonly argv: readonly string[];
  /** The whole environment. */
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** False: standard input is `/dev/null`. */
  readonly stdin: boolean;
  /** A console: all three streams are one terminal with echo and line editing. Its output arrives as `stdout`. */
  readonly terminal?: { readonly rows: number; readonly columns: number } | null;
  /** Without `terminal`: the streams for which `isatty` is true. They share a terminal that passes bytes unchanged. */
  readonly terminals?: readonly (typeof STREAMS)[number][];
  /** The task gets its streams, arguments, environment and directory from this `on` command. */
  readonly caller?: Caller | null;
}

/** The body of a `start` frame: six numbers, then strings that each end with a zero byte. */
export function encodeCommand({ argv, env, cwd, stdin, terminal, terminals, caller }: Command): Buffer {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const strings = [caller?.address ?? '', caller?.token ?? '', cwd, ...argv, ...variables];
  if (argv.length === 0) throw new DrvsError('InvalidInput', 'the command is empty');
  if (strings.some((text) => text.includes('\0'))) {
    throw new DrvsError('InvalidInput', 'an argument or environment variable contains a zero byte', {
      hint: 'Pass binary data in a file or on standard input.',
    });
  }
  const text = Buffer.from(`${strings.join('\0')}\0`);
  if (text.length > MAX_COMMAND_BYTES) {
    throw new DrvsError('PayloadTooLarge', 'the arguments and environment exceed 2 MiB', {
      hint: 'Pass large data in a file or on standard input.',
    });
  }
  let flags = (terminal ? IS_CONSOLE : 0) | (terminal || stdin ? HAS_STDIN : 0);
  for (const name of terminal ? STREAMS : (terminals ?? [])) flags |= 1 << STREAMS.indexOf(name);
  const { rows, columns } = terminal ?? { rows: 24, columns: 80 };
  return Buffer.concat([words(flags, rows, columns, caller?.port ?? 0, argv.length, variables.length), text]);
}

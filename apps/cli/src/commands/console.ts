import { type ConsoleRow, DrvsError } from '@drvs/contracts';
import { type Command, InvalidArgumentError } from 'commander';
import type { ConsoleId } from '../api/client.js';
import { ConsoleLink } from '../api/console-link.js';
import { EXIT_INTERRUPTED, Exit } from '../failure.js';
import { type Columns } from '../output/table.js';
import type { Shell } from '../shell.js';
import { EscapeKeys } from './escape-keys.js';

const END_OF_FILE = Buffer.from('\x04');
const NEWLINE = 0x0a;

interface ConsoleOptions {
  list?: boolean;
  attach?: number;
  node?: string;
}

export function registerConsole(program: Command, shell: Shell): void {
  program
    .command('console')
    .description(
      'open a terminal in a DRVM with a shell or another program; type ~. to detach and leave it running',
    )
    .argument('<drvm>')
    .argument('[command...]', 'a program inside the DRVM and its arguments (default: a login shell)')
    .usage('<drvm> [options] [command...]')
    .option('-l, --list', 'list open consoles')
    .option('-a, --attach <console>', 'attach to an open console', parseConsole)
    .option('--node <node>', 'start the program on this node, or in this guest (default: the DRVM chooses)')
    .action(async (drvm: string, command: string[], options: ConsoleOptions) => {
      if (options.list) {
        shell.table(await shell.api.list('/drvms/{drvm}/consoles', { drvm }), 'no consoles', COLUMNS);
        return;
      }
      const number = options.attach ?? (await open(shell, drvm, command, options.node)).console;
      const again = `drvs console ${drvm} --attach ${number}`;
      const offset = options.attach === undefined ? 0 : null;
      throw new Exit(await attach(shell, { drvm, console: number }, again, offset));
    });
}

function parseConsole(text: string): number {
  if (!/^[1-9]\d{0,2}$/.test(text)) throw new InvalidArgumentError('It is not a console number.');
  return Number(text);
}

const COLUMNS: Columns<ConsoleRow> = {
  CONSOLE: 'console',
  PID: 'pid',
  SIZE: ({ rows, columns }) => `${columns}x${rows}`,
  VIEWERS: 'viewers',
  SINCE: 'startedAt',
  COMMAND: 'command',
};

const sizeOf = ({ stdout }: Shell): { rows: number; columns: number } => ({
  rows: stdout.rows || 24,
  columns: stdout.columns || 80,
});

async function open(
  shell: Shell,
  drvm: string,
  command: string[],
  node: string | undefined,
): Promise<ConsoleRow> {
  const isTerminal = shell.stdin.isTTY === true;
  const env = { TERM: isTerminal ? (shell.env.TERM ?? 'xterm') : 'dumb' };
  return shell.api.post('/drvms/{drvm}/consoles', {
    drvm,
    // Input from a pipe is not echoed.
    body: { command, env, node: node ?? null, echo: isTerminal, ...sizeOf(shell) },
  });
}

/** Joins this terminal to that one. @returns the exit code of what runs there, 0 when it is left. */
async function attach(shell: Shell, id: ConsoleId, again: string, offset: number | null): Promise<number> {
  const { stdin, stdout } = shell;
  const isTerminal = stdin.isTTY === true;
  const leaving = new AbortController();
  const leave = (code: number) => leaving.abort(new Exit(code));
  using _ = shell.interrupts.take(() => leave(EXIT_INTERRUPTED));
  let isBroken = false;
  const link = new ConsoleLink(
    shell.api,
    id,
    {
      get rows() {
        return sizeOf(shell).rows;
      },
      get columns() {
        return sizeOf(shell).columns;
      },
      show: (bytes) => void stdout.write(bytes),
    },
    (reason) => {
      if (reason !== null && !isBroken && isTerminal && !leaving.signal.aborted) {
        shell.note(`\r\ndrvs: ${reason}; reconnecting\r`);
      }
      isBroken = reason !== null;
    },
    offset,
  );
  const keys = new EscapeKeys();
  let last = NEWLINE;
  const onData = (typed: Buffer): void => {
    if (!isTerminal) {
      last = typed.at(-1) ?? last;
      link.type(typed);
      return;
    }
    const { bytes, isLeaving, wantsHelp } = keys.take(typed);
    if (bytes.length > 0) link.type(bytes);
    if (wantsHelp) shell.note('\r\n~. detaches and leaves the console running; ~~ types a ~\r');
    if (isLeaving) leave(0);
  };
  const onEnd = (): void => {
    // Behind half a line, the first one only ends that.
    if (last !== NEWLINE) link.type(END_OF_FILE);
    link.type(END_OF_FILE);
  };
  const onResize = () => link.resized();
  if (isTerminal) stdin.setRawMode(true);
  stdin.on('data', onData).on('end', onEnd);
  stdout.on('resize', onResize);
  try {
    const exit = await link.follow(leaving.signal);
    return exit?.exitCode ?? 0;
  } catch (error) {
    if (error instanceof Exit && isTerminal) shell.note(`\r\ndrvs: detached; reattach with: ${again}\r`);
    if (DrvsError.from(error).code === 'NotFound' && isBroken) return 0;
    throw error;
  } finally {
    stdin.off('data', onData).off('end', onEnd).pause();
    stdout.off('resize', onResize);
    if (isTerminal) stdin.setRawMode(false);
  }
}

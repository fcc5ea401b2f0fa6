/** The primary's part of the commands in a task's `/.drvs/bin`: `on`, `on-ssh`, `nodes` and `tasks`. */
import { DrvsError, type ProcessRow } from '@drvs/contracts';
import { z } from 'zod';
import type { Ending } from '../processes/ending.js';
import { signalNamed } from '../processes/signals.js';
import type { Caller, Command } from './init/command.js';
import { type GuestNode, slotsOf } from './init/settings.js';

export interface GuestStart extends Pick<Command, 'argv' | 'terminals'> {
  readonly ppid: number;
  /** Null: the least loaded node. */
  readonly node: string | null;
  readonly caller: Caller;
  /** A repeated request must not start a second task. */
  readonly requestKey: string;
}

/** What the commands need of the primary. A `DrvsError` is shown to the user. */
export interface GuestSystem {
  nodes(): readonly (GuestNode & { readonly memoryMiB: number; readonly isUp: boolean })[];
  tasks(): readonly ProcessRow[];
  addressOf(pid: number): string;
  start(request: GuestStart): Promise<{ readonly pid: number }>;
  /** For an `apptainer` of release 0.5.0. */
  findContainer?: GuestSystem['start'];
  wait(pid: number, signal: AbortSignal): Promise<Ending>;
  kill(pid: number, signal: string): Promise<unknown>;
}

interface Response {
  readonly exitCode: number;
  /** For standard output, or for standard error if the exit code is not 0. */
  readonly text: string;
}

/** As with env, timeout and docker run: the command did not get to run. */
const NOT_STARTED = 125;
const MAX_SHOWN_COMMAND = 200;
const STREAMS = ['stdin', 'stdout', 'stderr'] as const;

const NODES_USAGE = `usage: nodes [-c | -q]
Lists the DRVM's nodes.
  -c  only the name of this task's current node
  -q  only the names of those that take new tasks
`;
const TASKS_USAGE = `usage: tasks
       tasks kill [-SIGNAL] PID...
Lists the tasks on all nodes, or sends them a signal (default: TERM).
`;

const wholeNumber = z
  .string()
  .regex(/^\d{1,9}$/)
  .transform(Number);
/** The node, the token, the port, a bit for each stream that is a terminal, and the start of the command. */
const OnRequest = z.tuple(
  [
    z.string(),
    z.string().regex(/^[0-9a-f]{32}$/),
    wholeNumber.pipe(z.int().min(1).max(65_535)),
    wholeNumber,
    z.string(),
  ],
  z.string(),
);

/** @param pid the task that asks. @returns the response as request.c reads it */
export async function serveGuestRequest(
  system: GuestSystem,
  pid: number,
  [name = '', ...args]: string[],
  signal: AbortSignal,
): Promise<string> {
  const respond = async (): Promise<Response> => {
    if (['on', 'on-ssh', 'on-container'].includes(name)) return on(system, pid, name, args, signal);
    if (name === 'nodes') return nodes(system, pid, args);
    if (name === 'tasks') return args[0] === 'kill' ? kill(system, args.slice(1)) : tasks(system, args);
    return { exitCode: 2, text: `${name}: no such command\n` };
  };
  const { exitCode, text } = await respond().catch((error: unknown) => {
    signal.throwIfAborted();
    const { code, message, hint } = DrvsError.from(error);
    // The primary is moving, and the command asks again.
    if (code === 'OperationUnderWay') throw error;
    return {
      exitCode: NOT_STARTED,
      text: `${shownName(name)}: ${message}\n${hint ? `hint: ${hint}\n` : ''}`,
    };
  });
  return `${exitCode} ${text}`;
}

async function on(
  system: GuestSystem,
  ppid: number,
  name: string,
  args: string[],
  signal: AbortSignal,
): Promise<Response> {
  const request = OnRequest.safeParse(args);
  if (!request.success) throw new DrvsError('InvalidInput', 'the request is malformed');
  const [node, token, port, terminals, ...argv] = request.data;
  // A host list may have been read before its node was closed, and the job should run anyway.
  const isStale = name === 'on-ssh' && system.nodes().some((other) => other.name === node && !other.isOpen);
  const start = (name === 'on-container' && system.findContainer) || system.start.bind(system);
  const { pid } = await start({
    ppid,
    node: node === 'any' || isStale ? null : node,
    argv,
    terminals: STREAMS.filter((_, bit) => terminals & (1 << bit)),
    caller: { address: system.addressOf(ppid), port, token },
    requestKey: `on ${ppid} ${token}`,
  });
  const { exitCode, reason } = await system.wait(pid, signal);
  return {
    exitCode,
    text: reason === null || exitCode === 0 ? '' : `${shownName(name)}: task ${pid}: ${reason}\n`,
  };
}

const shownName = (name: string): string => (name === 'on-container' ? 'apptainer' : name);

function usage(text: string, args: string[]): Response {
  return { exitCode: args[0] === '--help' || args[0] === '-h' ? 0 : 2, text };
}

function nodes(system: GuestSystem, pid: number, args: string[]): Response {
  if (args.length === 1 && args[0] === '-c') {
    return table(system.tasks().flatMap((task) => (task.pid === pid ? [[task.node]] : [])));
  }
  if (args.length === 1 && args[0] === '-q') {
    return table(system.nodes().flatMap(({ name, isOpen }) => (isOpen ? [[name]] : [])));
  }
  if (args.length > 0) return usage(NODES_USAGE, args);
  const counts = Map.groupBy(system.tasks(), ({ node }) => node);
  const rows = system
    .nodes()
    .map((node) => [
      node.name,
      !node.isUp ? 'unreachable' : node.isOpen ? 'ready' : 'closed',
      `${node.cpuMilli / 1000}`,
      `${slotsOf(node)}`,
      `${node.memoryMiB}M`,
      `${counts.get(node.name)?.length ?? 0}`,
    ]);
  return table([['NODE', 'STATE', 'CPUS', 'SLOTS', 'MEMORY', 'TASKS'], ...rows]);
}

function tasks(system: GuestSystem, args: string[]): Response {
  if (args.length > 0) return usage(TASKS_USAGE, args);
  const rows = system
    .tasks()
    .map((task) => [
      `${task.pid}`,
      `${task.ppid}`,
      task.node,
      system.addressOf(task.pid),
      task.state,
      `${(task.cpuMs / 1000).toFixed(1)}s`,
      `${Math.round(task.memoryBytes / 2 ** 20)}M`,
      task.command.slice(0, MAX_SHOWN_COMMAND).replace(/\p{Cc}/gu, '?'),
    ]);
  return table([['PID', 'PPID', 'NODE', 'ADDRESS', 'STATE', 'CPU', 'MEMORY', 'COMMAND'], ...rows]);
}

async function kill(system: GuestSystem, args: string[]): Promise<Response> {
  const hasSignal = args[0]?.startsWith('-') ?? false;
  const signal = signalNamed(hasSignal ? args[0]!.slice(1) : 'TERM');
  const pids = z
    .array(wholeNumber)
    .min(1)
    .safeParse(args.slice(hasSignal ? 1 : 0));
  if (signal === undefined || !pids.success) return usage(TASKS_USAGE, args);
  let text = '';
  for (const pid of new Set(pids.data)) {
    await system.kill(pid, signal.name).catch((error: unknown) => {
      text += `tasks: ${DrvsError.from(error).message}\n`;
    });
  }
  return { exitCode: text === '' ? 0 : 1, text };
}

function table(rows: string[][]): Response {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  const line = (row: string[]): string =>
    row.map((cell, column) => (column === row.length - 1 ? cell : cell.padEnd(widths[column]!))).join('  ');
  return { exitCode: 0, text: rows.map((row) => `${line(row)}\n`).join('') };
}

/** A console is a task on a terminal. */

import { DrvsError, type OpenConsole } from '@drvs/contracts';
import { type Console, ConsoleManager } from '../../processes/consoles.js';
import { networkNotice } from '../interactive/network-notice.js';
import { taskRightsOf } from '../people/rights.js';
import { imageEnvironment } from './image-environment.js';
import type { Parts } from './parts.js';
import { PRIMARY_LOADS } from './primary-memory.js';
import type { Task } from './task.js';
import { TaskScreen } from './task-screen.js';

/** native/login-client.c. A node or a guest that still runs release 0.5.0 lacks the one for pipes. */
const TERMINAL_PROGRAM = '/.drvs/bin/drvs-terminal';
const PIPE_PROGRAM = '/.drvs/bin/drvs-shell';
/** Ctrl-D, which clients also send to a console that reads from a pipe. */
const END_OF_FILE = 0x04;
/** A console that was closed is killed after this, if it ignores SIGHUP. */
const HANG_UP_GRACE_MS = 5_000;

export const taskConsoles = (
  deps: Parts<'table' | 'tasks' | 'launcher' | 'slice' | 'signal' | 'people' | 'memory' | 'spec'>,
): ConsoleManager =>
  new ConsoleManager({
    maxConsoles: PRIMARY_LOADS.consoles.max,
    requireShare({ user }, open) {
      const held = deps.table.withScreens().filter(({ record }) => open.has(record.console!.number));
      deps.memory.requireRoom('consoles', held, deps.people.accountOf(user)?.uid);
    },
    replaysToFirstViewer: true,
    closed: deps.signal,
    all: () => deps.table.withScreens().map((task) => consoleOf(deps, task)),
    start: async (request, number, restart) =>
      consoleOf(deps, await startTask(deps, request, number, restart)),
  });

/** Without a command, the task only connects the console to a shell in its person's login task. */
async function startTask(
  { launcher, slice, spec }: Parts<'launcher' | 'slice' | 'spec'>,
  request: OpenConsole,
  number: number,
  restart: boolean,
): Promise<Task> {
  const { command, env, node, avoid, rows, columns, echo, user, login } = request;
  const { SHELL = 'bash' } = imageEnvironment(slice.layout.environment);
  const own = {
    argv: command.length === 0 ? [SHELL, '-l'] : command,
    env: {
      TERM: echo ? 'xterm-256color' : 'dumb',
      ...(command.length === 0 && echo && networkNotice(spec())),
      ...env,
    },
    node,
    avoid,
    user,
    rights: taskRightsOf(request),
    console: { number, rows, columns, isTerminal: echo, isPlaced: node !== null },
    restart,
  };
  if (command.length > 0 || !login) return launcher.start(own);
  // The login task may be older than the current version of the software environment.
  const variables = Object.keys({ ...launcher.softwareEnvironment(user), ...own.env });
  const argv = [echo ? TERMINAL_PROGRAM : PIPE_PROGRAM, ...variables];
  return launcher.start({ ...own, argv, title: `terminal (${user})` }).catch((error: unknown) => {
    if (DrvsError.from(error).field !== 'program') throw error;
    return launcher.start(own);
  });
}

/** Every keystroke looks for its console among all, so they are created only once. */
const consoles = new WeakMap<TaskScreen, Console>();

function consoleOf(deps: Parts<'tasks'>, task: Task): Console {
  // It may have been closed while it was starting.
  const screen = task.screen ?? new TaskScreen();
  if (!consoles.has(screen)) consoles.set(screen, createConsole(deps, task, screen));
  return consoles.get(screen)!;
}

function createConsole({ tasks }: Parts<'tasks'>, task: Task, screen: TaskScreen): Console {
  const { pid, command, record, changes } = task;
  const terminal = record.console!;
  const isConnected = (): boolean => task.state === 'running' || task.state === 'migrating';
  return {
    number: terminal.number,
    openedAt: record.startedAt,
    screen,
    changes,
    hasEnded: () => task.state === 'ended',
    exit: () => record.ending ?? null,
    describe: () => ({
      pid,
      command,
      rows: terminal.rows,
      columns: terminal.columns,
      startedAt: record.startedAt,
    }),
    input(bytes) {
      // Keys for a shell that is gone must not reach the one that replaces it.
      if (!isConnected()) return bytes.length;
      const end = terminal.isTerminal ? -1 : bytes.indexOf(END_OF_FILE);
      const taken = task.session.write(end < 0 ? bytes : bytes.subarray(0, end));
      if (taken !== end) return taken;
      task.session.endInput();
      return bytes.length;
    },
    resize(rows, columns) {
      Object.assign(terminal, { rows, columns });
      if (isConnected()) task.session.resize(rows, columns);
    },
    // Only a change of the size is signalled.
    repaint() {
      if (task.state !== 'running') return;
      task.session.resize(terminal.rows, terminal.columns + 1);
      task.session.resize(terminal.rows, terminal.columns);
    },
    onViewerMoved: () => task.pace(),
    hangUp() {
      tasks.terminate(task, 'its console was closed');
      setTimeout(() => tasks.abort(task, 'its console was closed'), HANG_UP_GRACE_MS).unref();
    },
    forget() {
      task.screen = null;
      task.pace();
    },
  };
}

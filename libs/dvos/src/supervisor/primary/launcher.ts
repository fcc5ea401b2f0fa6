/** Starts tasks. A command runs only once its record is durable, so no pid is used twice and no task is forgotten. */

import { constants } from 'node:os';
import { getSystemErrorMessage } from 'node:util';
import { DrvsError, homeOf, isOutcomeUnknown, msg } from '@drvs/contracts';
import { fitsShare, shareUsedUp, withReserve } from '../../driver/fair-share.js';
import { logFailure } from '../../driver/log-failure.js';
import { type Command, encodeCommand } from '../init/command.js';
import { forAccount } from '../people/account-environment.js';
import { withGpuNotice } from './gpu-notice.js';
import { imageEnvironment } from './image-environment.js';
import type { Basics, TaskKind } from './kind.js';
import { nodesWithLoneCpu } from './lone-cpus.js';
import type { Nodes } from './nodes.js';
import { leastLoaded, type NodeLoad, sparing, withOneOpen, withRoomFor } from './placement.js';
import { proxyEnvironment, shareEnvironment, withDeviceEnvironment } from './site-environment.js';
import { softwareEnvironment } from './software-environment.js';
import type { Task, TaskRequest } from './task.js';
import type { TaskStreams } from './task-streams.js';
import type { TaskTable } from './task-table.js';
import type { Tasks } from './tasks.js';

/** After this, a program that cannot be executed ends with 126 or 127, as in a shell. */
const EXEC_TIMEOUT_MS = 15_000;
/** Of a command line in `ps`. */
const MAX_SHOWN_CHARACTERS = 1_024;
/** The commands of all tasks that restart stay in the primary's memory. */
const MAX_KEPT_COMMAND_BYTES = 8 * 1_048_576;
/** With less free memory on all other nodes, such a task starts on one from which it may not be able to move. */
const ROOM_BYTES = { login: 32 * 1_048_576, application: 256 * 1_048_576 };
const DEFAULT_ENVIRONMENT = {
  HOME: '/home',
  USER: 'user',
  LOGNAME: 'user',
  SHELL: '/bin/bash',
  LANG: 'C.UTF-8',
  PATH: '/home/.local/bin:/.drvs/bin/slurm:/usr/local/bin:/usr/bin:/bin:/.drvs/bin:/etc/drvs/conda/bin',
};

interface LauncherDeps
  extends Basics<'claim' | 'places' | 'slice' | 'spec' | 'signal' | 'announce' | 'isStopping'>,
    Pick<TaskKind, 'uploads' | 'people' | 'launcherEnvironment' | 'queueRun' | 'outsideFreeze'> {
  readonly table: TaskTable;
  readonly nodes: Nodes;
  readonly tasks: Tasks;
  readonly streams: TaskStreams;
}

export class Launcher {
  readonly #starting = new Map<string, Promise<Task>>();

  constructor(private readonly deps: LauncherDeps) {}

  defaultEnvironment(user: string | undefined): Record<string, string> {
    return { ...withGpuNotice(this.deps, this.#baseEnvironment(user)), ...this.softwareEnvironment(user) };
  }

  /** The variables of the current version of the DRVM's software environment. */
  softwareEnvironment(user: string | undefined): Record<string, string> {
    return withGpuNotice(this.deps, softwareEnvironment(this.deps.spec().linux, this.#baseEnvironment(user)));
  }

  #baseEnvironment(user: string | undefined): Record<string, string> {
    const { launcherEnvironment, slice, people } = this.deps;
    const env = {
      ...launcherEnvironment,
      ...DEFAULT_ENVIRONMENT,
      ...imageEnvironment(slice.layout.environment),
    };
    return forAccount(env, people.accountOf(user));
  }

  /** Resolves when its container runs, or it waits in the job queue. The same `requestKey` twice starts one task. */
  async start(given: TaskRequest): Promise<Task> {
    const requestKey = this.#keyOf(given);
    if (requestKey === undefined) return this.#start(given);
    // The earlier request may be withdrawn, which says nothing about this one.
    while (this.#starting.has(requestKey)) await Promise.allSettled([this.#starting.get(requestKey)]);
    const known = this.deps.table.findByRequestKey(requestKey);
    if (known !== undefined) return known;
    const starting = this.#start({ ...given, requestKey }).finally(() => this.#starting.delete(requestKey));
    this.#starting.set(requestKey, starting);
    return starting;
  }

  /** Whether a request with this key has a task. */
  knows(request: Pick<TaskRequest, 'user' | 'requestKey'>): boolean {
    const requestKey = this.#keyOf(request);
    return requestKey !== undefined && this.deps.table.findByRequestKey(requestKey) !== undefined;
  }

  /** One person's key must not lead to the task of another. */
  #keyOf({ user, requestKey }: Pick<TaskRequest, 'user' | 'requestKey'>): string | undefined {
    const account = this.deps.people.accountOf(user);
    return account && requestKey ? `${account.uid} ${requestKey}` : requestKey;
  }

  async #start(request: TaskRequest): Promise<Task> {
    const { uploads, tasks } = this.deps;
    const command = this.#commandOf(request);
    const commandBytes = encodeCommand(command).length;
    if (request.restart) this.#requireRoomToKeep(commandBytes, request.user);
    if (request.stdinPath !== undefined)
      (
        await uploads.openInput(request.stdinPath, { uid: this.deps.people.accountOf(request.user)?.uid })
      ).destroy();
    const task = this.#add(request, command);
    try {
      if (isQueued(request)) {
        await this.deps.queueRun(task, request, command);
        return task;
      }
      await this.launch(task, command, request.signal);
      const { command: shown, record } = task;
      if (record.ppid === 0)
        this.deps.announce('process.started', task, `${shown} started on ${record.node}`, { command: shown });
      if (!request.caller) await this.#requireExecuted(task, command.argv[0]!);
    } catch (error) {
      // The caller may try again with the same key and files.
      this.deps.table.releaseRequestKey(task);
      task.record.temporaryFiles = undefined;
      task.screen = null;
      tasks.abort(task, `it could not be started: ${DrvsError.from(error).message}`);
      // A node that has not responded never got the command, so the outcome is known.
      throw isOutcomeUnknown(error)
        ? DrvsError.fromBody({ ...DrvsError.from(error).toBody(), details: undefined })
        : error;
    }
    return task;
  }

  async #requireExecuted(task: Task, program: string): Promise<void> {
    const hasTried = (): boolean =>
      task.execErrno !== null || task.state === 'ended' || task.state === 'lost';
    await task.changes.within(EXEC_TIMEOUT_MS, hasTried, this.deps.signal);
    if (task.execErrno) throw execError(program, task.execErrno);
  }

  #commandOf(request: TaskRequest): Command {
    const { argv, env, user, stdinPath, attach, console, terminals, caller } = request;
    const { cwd = homeOf(this.deps.people.accountOf(user)) } = request;
    const stdin = stdinPath !== undefined || attach?.stdin === true || console !== undefined || !!caller;
    const environment = { ...this.defaultEnvironment(user), ...env };
    return { argv, env: environment, cwd, stdin, terminals: terminals ?? attach?.terminals, caller };
  }

  #requireRoomToKeep(bytes: number, user: string | undefined): void {
    const kept = this.deps.table
      .alive()
      .flatMap(({ uid, record }) =>
        record.restart ? { uid, amount: encodeCommand(record.restart).length } : [],
      );
    const wanted = { uid: this.deps.people.accountOf(user)?.uid, amount: bytes };
    if (fitsShare(withReserve(MAX_KEPT_COMMAND_BYTES), kept, wanted)) return;
    throw new DrvsError(
      'InsufficientResources',
      'the arguments and environments of all tasks that restart exceed 8 MiB',
      {
        hint: 'Pass large data in a file, or start the task without `--restart`.',
      },
    );
  }

  #add(request: TaskRequest, { argv, env, cwd, stdin, terminals }: Command): Task {
    const { nodes, places, claim, table, streams, people, isStopping } = this.deps;
    const { requestKey, stdinPath, temporaryFiles, console, ppid = 0, name = argv[0], attach } = request;
    if (isStopping()) throw new DrvsError('StateConflict', 'the DRVM is stopping and accepts no tasks');
    const account = people.accountOf(request.user);
    if (account) this.#requireTaskShare(account.uid);
    const node =
      request.node === null
        ? isQueued(request)
          ? { index: claim.index, name: '' }
          : this.#place(account?.uid, request)
        : nodes.require(places.indexOf(request.node));
    const task = table.add({
      ppid,
      user: request.user,
      personId: this.deps.people.idOf(request.user, request.personId ?? table.find(ppid)?.record.personId),
      account,
      // Every credential of a person can enter their jobs, with `srun --jobid`.
      rights: isQueued(request) ? undefined : (request.rights ?? table.find(ppid)?.record.rights),
      loginKey: request.loginKey,
      application: request.application,
      environment: request.application ? (this.deps.spec().linux?.environment?.version ?? null) : undefined,
      siteApplication: request.siteApplication,
      applicationJob: request.applicationJob,
      reservation: request.reservation,
      index: node.index,
      node: node.name,
      // A copy: a slice of a string would keep the whole in memory.
      command:
        request.title ?? structuredClone([name, ...argv.slice(1)].join(' ').slice(0, MAX_SHOWN_CHARACTERS)),
      startedAt: Date.now(),
      requestKey,
      stdinPath,
      temporaryFiles,
      console,
      restart: request.restart
        ? { argv: [...argv], env, cwd, stdin, terminals: terminals && [...terminals] }
        : undefined,
      checkpoints: request.checkpointEverySeconds
        ? { everySeconds: request.checkpointEverySeconds }
        : undefined,
      attached: attach && { stdin: attach.stdin },
      cpuMs: 0,
    });
    if (attach) streams.attach(task, attach);
    return task;
  }

  /** The tasks of jobs count as nobody's, so that a person with many jobs can still log in. */
  #requireTaskShare(uid: number): void {
    const { table } = this.deps;
    const own = table.ofAccount(uid).filter(({ record }) => record.job === undefined);
    const held = [...own, { uid: undefined, amount: table.aliveCount - own.length }];
    if (!fitsShare(table.maxTasks, held, { uid })) throw shareUsedUp('InsufficientResources', msg`tasks`);
  }

  #place(uid: number | undefined, { avoid = [], loginKey, application }: TaskRequest): NodeLoad {
    const { nodes, claim, table, spec } = this.deps;
    const all = withOneOpen(nodes.lastCounted(), claim.index);
    const open = all.filter(({ isOpen, name }) => isOpen && !avoid.includes(name));
    const usable = uid === undefined ? open : withRoomFor(table.ofAccount(uid), open);
    if (loginKey === undefined && application === undefined) return leastLoaded(usable);
    // These stay for days, and cannot be saved like a job.
    const neededBytes = application === undefined ? ROOM_BYTES.login : ROOM_BYTES.application;
    return leastLoaded(sparing(usable, nodesWithLoneCpu(spec().linux?.nodes), neededBytes));
  }

  /** Starts the container of a task in the state `starting`, and gives it the command. */
  async launch(task: Task, command: Command, signal?: AbortSignal): Promise<void> {
    const { places, table, nodes, people, outsideFreeze } = this.deps;
    const { session, index, record } = task;
    // A checkpoint keeps the groups that it was saved with.
    if (record.account && people.groups && !record.checkpoints?.last)
      record.account = people.groups.current(record.account);
    const { identity } = task;
    record.outputBase = task.log.end;
    // No task can connect to it until the firewalls know whose it is.
    if (record.account) void nodes.routeFor(task);
    const starting = outsideFreeze(async () => {
      if (task.session !== session) return undefined;
      return places.startTask(index, identity);
    }, task.uid);
    const [started] = await Promise.all([starting, table.save(task)]);
    if (task.session !== session || task.state !== 'starting') return;
    if (signal?.aborted) throw new DrvsError('Cancelled', 'its caller has stopped waiting');
    const reserved = record.reservation && {
      cpuMilli: record.reservation.cpus * 1_000,
      memoryLimitBytes: record.reservation.memoryMiB * 1_048_576,
    };
    const env = {
      ...shareEnvironment(reserved ?? nodes.reportOf(index)),
      ...proxyEnvironment(this.deps.spec().site?.proxy, command.env),
      ...withDeviceEnvironment(started?.environment, command.env),
    };
    session.start({ ...command, env, terminal: record.console?.isTerminal ? record.console : null });
    task.state = 'running';
    task.changes.notify();
    nodes.routeLater();
  }

  /** Sends the task's input file from `offset` on. */
  feed(task: Task, offset: number): void {
    const { stdinPath } = task.record;
    if (stdinPath === undefined || task.session.isInputClosed) return;
    const { session } = task;
    const isCurrent = (): boolean =>
      task.session === session && task.state !== 'ended' && task.state !== 'lost';
    task.streams.inputOffset = offset;
    this.#feed(task, stdinPath, isCurrent).catch((error: unknown) => {
      if (!isCurrent() || this.deps.signal.aborted) return;
      logFailure(`reading the input of task ${task.pid}`)(error);
      // An end of file would pass for complete input.
      this.deps.tasks.abort(task, `its input file could not be read: ${DrvsError.from(error).message}`);
    });
  }

  async #feed(task: Task, path: string, isCurrent: () => boolean): Promise<void> {
    const { session, streams, changes } = task;
    const { uploads, signal } = this.deps;
    const isOver = (): boolean => !isCurrent() || signal.aborted || session.isInputClosed;
    await changes.until(() => task.state !== 'starting', signal);
    for await (const chunk of await uploads.openInput(path, {
      start: streams.inputOffset ?? 0,
      uid: task.record.account?.uid,
    })) {
      let rest = chunk as Buffer;
      await changes.until(() => {
        if (isOver()) return true;
        const taken = session.write(rest);
        streams.inputOffset! += taken;
        rest = rest.subarray(taken);
        return rest.length === 0;
      }, signal);
      if (isOver()) return;
    }
    if (!isOver()) session.endInput();
  }
}

const isQueued = ({ cpus, memoryMiB, applicationJob }: TaskRequest): boolean =>
  (cpus ?? memoryMiB ?? applicationJob) !== undefined;

function execError(program: string, errno: number): DrvsError {
  if (errno === constants.errno.ENOENT) {
    return new DrvsError('NotFound', msg`the DRVM has no program ${program}, or lacks its interpreter`, {
      field: 'program',
      hint: 'Give a command of the DRVM’s image, or a path below /home (`drvs cp` puts files there).',
    });
  }
  return new DrvsError('InvalidInput', msg`${program} cannot be executed: ${getSystemErrorMessage(-errno)}`, {
    field: 'program',
    hint: 'It must be an executable for the node’s architecture, or a script that begins with `#!`, with execute permission.',
  });
}

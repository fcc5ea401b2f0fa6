/** The primary's end of SSH sessions, applications and forwarded ports: resumable streams into tasks. */
import {
  APPLICATIONS_FOLDER,
  DrvsError,
  homeOf,
  isSession,
  type JobHost,
  msg,
  type RpcContext,
  type SessionTarget,
  STREAM_ABANDONED_MS,
  type StreamTarget,
  withBody,
} from '@drvs/contracts';
import { fitsShare, withReserve } from '../../driver/fair-share.js';
import type { OptionalMethods } from '../../driver/methods.js';
import { type Command, encodeCommand } from '../init/command.js';
import { type ResumableChannel, streamEnded } from '../init/resumable-channel.js';
import type { TaskPorts } from '../network/task-ports.js';
import { taskRightsOf } from '../people/rights.js';
import type { StoredOutputMethods } from '../primary/methods.js';
import type { Parts } from '../primary/parts.js';
import type { Task } from '../primary/task.js';
import {
  type ApplicationDeps,
  Applications,
  applicationOf,
  notRunning,
  servesAnotherPerson,
} from './applications.js';
import { isReachable } from './listening.js';
import { LOGIN_PORT, type LoginDeps, Logins, sessionCommand, sessionGreeting } from './logins.js';
import { networkNotice } from './network-notice.js';

/** A few streams get a large window. primary/primary-memory.ts accounts for the small ones. */
const WINDOWS = { largeBytes: 512 * 1024, maxLarge: 16, smallBytes: 30 * 1024 };
const WAIT_MS = 20_000;
const LOOPBACK = ['127.0.0.1'];

interface Route {
  task: Task;
  addresses: readonly string[];
  port: number;
}

type InteractiveDeps = Parts<
  | 'slice'
  | 'uploads'
  | 'isHolding'
  | 'copySftpServer'
  | 'connections'
  | 'memory'
  | 'jobHosts'
  | 'serviceHosts'
> &
  LoginDeps &
  ApplicationDeps;

export class Interactive {
  readonly logins: Logins;
  readonly #applications: Applications;
  #sftpServerName: string | undefined;

  readonly methods: Omit<OptionalMethods['logins'], keyof StoredOutputMethods> = {
    'stream.open': ({ stream, target, ...request }, { signal }) =>
      this.#open(stream, target, taskRightsOf(request) === 'limited', signal).then((pid) => ({ pid })),
    'stream.read': async ({ stream, offset }, context) => {
      const channel = this.#require(stream);
      channel.acknowledge(offset);
      await this.#until(channel, context, () => channel.isReadable);
      const { bytes, isEnd } = channel.read(offset);
      return withBody({ isEnd }, bytes);
    },
    'stream.write': async ({ stream, offset, isEnd, reserveBytes }, context) => {
      const channel = this.#require(stream);
      if (reserveBytes)
        await this.deps.uploads.reserveUpload(
          reserveBytes,
          this.deps.connections.taskOf(channel)?.record.account?.uid,
        );
      await this.#until(channel, context, () => channel.write(offset, context.body, isEnd));
      return { nextOffset: channel.state.writeOffset, isClosed: channel.state.phase === 'closed' };
    },
    'stream.close': ({ stream }) => {
      const channel = this.deps.connections.find(stream);
      if (channel) this.deps.connections.close(channel);
      return {};
    },
    'application.start': ({ name, user, isReload }) => this.#applications.start({ name, user }, isReload),
    'application.launch': (request) => this.#applications.start(request),
    'application.list': ({ user }) => this.#applications.list(user),
    'application.memoryKills': ({ name, user }) => {
      const task = this.#applications.find(name, user);
      return { count: task?.usage?.memoryKills ?? 0, isOutdated: this.#applications.isOutdated(task) };
    },
    'application.stop': ({ name, user, orAll }) =>
      this.#applications.stop(name, user, orAll).then(() => ({})),
  };

  constructor(
    private readonly deps: InteractiveDeps,
    private readonly ports: TaskPorts,
  ) {
    this.logins = new Logins(deps);
    this.#applications = new Applications(deps);
    const sweep = setInterval(() => {
      for (const { channel } of deps.connections.all())
        if (performance.now() - channel.usedAtMs > STREAM_ABANDONED_MS) deps.connections.close(channel);
    }, WAIT_MS).unref();
    deps.signal.addEventListener('abort', () => {
      clearInterval(sweep);
      // Reads and writes do not listen to this signal themselves, because adding a listener walks the list of all others.
      for (const { channel } of deps.connections.all()) channel.changes.notify();
    });
  }

  /** @returns the folder in which tasks find OpenSSH's sftp-server */
  async #installSftpServer(): Promise<string> {
    const options = { timeoutMs: Number.POSITIVE_INFINITY, signal: this.deps.signal };
    this.#sftpServerName ??= (await this.deps.slice.agent('sftp.install', {}, options)).name;
    const folder = `${APPLICATIONS_FOLDER}/${this.#sftpServerName}`;
    await this.deps.copySftpServer?.(folder);
    return folder;
  }

  #require(name: string): ResumableChannel {
    this.#requireServing();
    const channel = this.deps.connections.find(name);
    if (channel === undefined) throw streamEnded();
    channel.usedAtMs = performance.now();
    return channel;
  }

  /** What happened to a channel after it was saved would be lost. */
  #requireServing(): void {
    this.deps.signal.throwIfAborted();
    if (this.deps.isHolding())
      throw new DrvsError('OperationUnderWay', 'the DRVM is being suspended or resumed', {
        hint: 'Try again.',
      });
  }

  async #until(channel: ResumableChannel, { signal }: RpcContext, isMet: () => boolean): Promise<void> {
    const check = (): boolean => {
      this.#requireServing();
      return isMet();
    };
    if (!check()) await channel.changes.within(WAIT_MS, check, signal);
  }

  /** @returns the pid of the task that has accepted it, unless that has ended since */
  async #open(
    name: string,
    target: StreamTarget,
    isLimited: boolean,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    // A repeated call must not run a command twice.
    const earlier = this.deps.connections.find(name);
    if (earlier && (await this.#connects(earlier, signal))) return this.deps.connections.taskOf(earlier)?.pid;
    const command = isSession(target) && encodeCommand(await this.#commandOf(target));
    for (const { task, addresses, port } of await this.#routesTo(target, isLimited, signal)) {
      for (const address of addresses) {
        const greeting = command && sessionGreeting(task, command);
        this.#requireServing();
        signal.throwIfAborted();
        const channel = task.session.connections.openResumable(
          name,
          this.#nextWindowBytes(task),
          address,
          port,
        );
        this.deps.connections.add(channel, task);
        if (greeting) channel.greet(greeting);
        if (!(await this.#connects(channel, signal))) continue;
        if (target.kind === 'forward') this.ports.noteServed(task, port);
        return task.pid;
      }
    }
    if (target.kind === 'application') this.#applications.requireNotKilled(target.name, target.user);
    throw refusalOf(target, target.kind === 'job' ? this.#jobHostOf(target) : undefined);
  }

  async #commandOf(target: SessionTarget): Promise<Command> {
    const { launcher, people, jobHosts, spec } = this.deps;
    const isLogin = target.terminal && target.command === undefined;
    // The login task may be older than the current version of the software environment.
    const env = {
      ...launcher.softwareEnvironment(target.user),
      ...(isLogin && networkNotice(spec())),
      ...target.env,
    };
    const home = homeOf(people.accountOf(target.user));
    const command = await sessionCommand(() => this.#installSftpServer(), { ...target, env }, home);
    if (target.kind === 'session') return command;
    if (jobHosts === undefined) throw streamEnded();
    return jobHosts.sessionAt(target.user, target.host, command);
  }

  #jobHostOf({ user, host }: { user: string; host: string }): JobHost | undefined {
    const { jobHosts, places } = this.deps;
    const [task] = jobHosts?.tasksAt(user, host) ?? [];
    if (task) return { name: `task-${task.pid}`, hasJob: true };
    const isNode = jobHosts && places.all().some(({ nodeName }) => nodeName === host);
    return isNode ? { name: host, hasJob: false } : undefined;
  }

  async #connects(channel: ResumableChannel, signal: AbortSignal): Promise<boolean> {
    const { state } = channel;
    await channel.changes.until(() => state.phase !== 'connecting', signal, this.deps.signal);
    this.#requireServing();
    const isRefused = state.phase === 'refused';
    if (isRefused) this.deps.connections.close(channel);
    return !isRefused;
  }

  #nextWindowBytes({ uid }: Task): number {
    const all = this.deps.connections.all();
    this.deps.memory.requireRoom('connections', all, uid);
    const large = all.filter(({ channel }) => channel.state.windowBytes === WINDOWS.largeBytes);
    return fitsShare(withReserve(WINDOWS.maxLarge), large, { uid }) ? WINDOWS.largeBytes : WINDOWS.smallBytes;
  }

  async #routesTo(target: StreamTarget, isLimited: boolean, signal: AbortSignal): Promise<Route[]> {
    const { table, places } = this.deps;
    if (target.kind === 'application') {
      const task = this.#applications.find(target.name, target.user);
      return task && !task.record.queued
        ? [{ task, addresses: LOOPBACK, port: applicationOf(task)!.port }]
        : [];
    }
    const routeTo = (task: Task, port: number): Route => ({
      task,
      addresses: [...LOOPBACK, '::1', this.deps.addressOf(task)],
      port,
    });
    if (target.kind === 'forward') {
      // A task that has served the port is waited for, as another one would be another server.
      return this.ports
        .tasksFor(target)
        .filter((task) => places.isUp(task.index) || this.ports.hasServed(task, target.port))
        .map((task) => routeTo(task, target.port));
    }
    if (target.kind === 'service') {
      const server = this.deps.serviceHosts?.webServerOf(target.user, target.job);
      return server ? [routeTo(server.task, server.port)] : [];
    }
    if (target.kind === 'job') {
      const server = this.deps.serviceHosts?.serverAt(target.user, target.host);
      // What a service binds to localhost stays private, except on its port for the gateway.
      if (server && server.port !== target.port)
        return [{ task: server.task, addresses: [this.deps.addressOf(server.task)], port: target.port }];
      if (server) return [routeTo(server.task, target.port)];
      const tasks = this.deps.jobHosts?.tasksAt(target.user, target.host) ?? [];
      const rank = ({ pid }: Task): number => (pid === target.preferredPid ? 0 : 1);
      return tasks
        .filter((task) => isReachable(task) && (places.isUp(task.index) || rank(task) === 0))
        .sort((a, b) => rank(a) - rank(b))
        .map((task) => routeTo(task, target.port));
    }
    if (target.kind === 'port') {
      const own = this.logins.find({ user: target.user, isLimited });
      const rank = (task: Task): number => (task === own ? 0 : task.record.user === target.user ? 1 : 2);
      return table
        .alive()
        .filter((task) => isReachable(task) && places.isUp(task.index))
        .filter(({ record }) => !record.account || record.account.name === target.user)
        .filter((task) => !servesAnotherPerson(task, target.port, target.user))
        .sort((a, b) => rank(a) - rank(b))
        .map((task) => routeTo(task, target.port));
    }
    const task = await this.logins.ensure({ user: target.user, isLimited }, signal);
    return target.kind === 'host'
      ? [{ task, addresses: [target.address], port: target.port }]
      : [{ task, addresses: LOOPBACK, port: LOGIN_PORT }];
  }
}

function refusalOf(target: StreamTarget, jobHost?: JobHost): DrvsError {
  const details = { reason: 'refused', ...(jobHost && { jobHost }) };
  if (isSession(target)) return streamEnded();
  if (target.kind === 'application') return notRunning(target.name);
  if (target.kind === 'service')
    return new DrvsError('NotFound', 'the service does not listen on its port', {
      hint: 'It may still be starting. `drvs service logs` prints its output.',
    });
  return new DrvsError('NotFound', msg`nothing accepts connections on port ${target.port}`, {
    hint: 'Start the server first, and check its port.',
    details,
  });
}

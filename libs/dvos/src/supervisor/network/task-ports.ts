/** The primary's end of forwarded and published ports: connections that a task's init makes inside the task. */

import type { Duplex } from 'node:stream';
import { finished } from 'node:stream/promises';
import { DrvsError, msg, type RpcContext } from '@drvs/contracts';
import { type Claim, fitsShare, shareUsedUp, withReserve } from '../../driver/fair-share.js';
import type { OptionalMethods, Params } from '../../driver/methods.js';
import { servesAnotherPerson } from '../interactive/applications.js';
import { isReachable } from '../interactive/listening.js';
import type { Task } from '../primary/task.js';
import type { TaskTable } from '../primary/task-table.js';

/** Of each kind, so that a busy published port cannot lock the DRVM's own users out. */
const MAX_CONNECTIONS = 256;

export class TaskPorts {
  readonly #streams = new Map<string, Duplex>();
  readonly #claims = { forwarded: new Set<Claim>(), published: new Set<Claim>() };
  /** The ports on which a task has accepted a connection. It is asked first the next time. */
  readonly #served = new WeakMap<Task, Set<number>>();

  constructor(
    private readonly table: TaskTable,
    private readonly addressOf: (task: Task) => string,
  ) {}

  readonly methods: OptionalMethods['portForwarding'] = {
    'port.connect': (params, context) =>
      this.serve(params, context, () => this.#open(params, context.signal)).then(() => ({})),
    'port.write': (params, { body }) => this.#write(params, body).then(() => ({})),
  };

  /** Carries the connection that `open` makes, until it ends. */
  async serve(
    params: { connection: string; isPublic?: boolean; uid?: number },
    context: RpcContext,
    open: () => Promise<{ pid: number; stream: Duplex }>,
  ): Promise<void> {
    const kind = params.isPublic ? 'published' : 'forwarded';
    const claim = { uid: params.uid };
    if (!fitsShare(withReserve(MAX_CONNECTIONS), [...this.#claims[kind]], claim)) {
      if (claim.uid !== undefined) throw shareUsedUp('TooManyRequests', msg`connections`);
      throw new DrvsError(
        'TooManyRequests',
        msg`the DRVM has ${MAX_CONNECTIONS} ${kind} connections already`,
        {
          hint: 'Close some of them.',
        },
      );
    }
    this.#claims[kind].add(claim);
    try {
      const { pid, stream } = await open();
      this.#streams.set(params.connection, stream);
      await relay(pid, stream, context);
    } finally {
      this.#streams.delete(params.connection);
      this.#claims[kind].delete(claim);
    }
  }

  async #open(
    { port, pid, isPublic, uid, user }: Params<'port.connect'> & { uid?: number },
    signal: AbortSignal,
  ): Promise<{ pid: number; stream: Duplex }> {
    let refusal: DrvsError | undefined;
    for (const task of this.tasksFor({ port, pid, isPublic, uid, user })) {
      signal.throwIfAborted();
      const addresses = [...(isPublic ? [] : ['127.0.0.1', '::1']), this.addressOf(task)];
      try {
        const stream = await task.session.connect(port, addresses);
        this.noteServed(task, port);
        return { pid: task.pid, stream };
      } catch (cause) {
        const error = DrvsError.from(cause);
        if (error.code === 'NotFound') continue;
        // Another task that serves this port would be another server.
        if (pid !== undefined || this.hasServed(task, port)) throw error;
        refusal = error;
      }
    }
    const who = pid === undefined ? msg`no task listens` : msg`task ${pid} does not listen`;
    throw (
      refusal ??
      new DrvsError('NotFound', msg`${who} on port ${port}`, {
        hint: 'Start the server first, and check its port. `drvs ps` lists the tasks.',
      })
    );
  }

  /** In the order in which they are tried. With personal accounts, a forwarded port leads only to the person's own tasks. */
  tasksFor({
    port,
    pid,
    isPublic,
    uid,
    user,
  }: {
    port: number;
    pid?: number;
    isPublic?: boolean;
    uid?: number;
    user?: string;
  }): Task[] {
    const isOffered = ({ record }: Task): boolean => isPublic === true || record.account?.uid === uid;
    const tasks = pid === undefined ? this.#candidates(port).filter(isOffered) : [this.#running(pid)];
    return tasks.filter((task) => user === undefined || !servesAnotherPerson(task, port, user));
  }

  hasServed(task: Task, port: number): boolean {
    return this.#served.get(task)?.has(port) === true;
  }

  noteServed(task: Task, port: number): void {
    this.#served.set(task, (this.#served.get(task) ?? new Set<number>()).add(port));
  }

  /** Oldest first, but a task that is moving responds only afterwards. */
  #candidates(port: number): Task[] {
    const rank = (task: Task) => (this.hasServed(task, port) ? 0 : task.state === 'running' ? 1 : 2);
    return this.table
      .alive()
      .filter(isReachable)
      .sort((a, b) => rank(a) - rank(b));
  }

  #running(pid: number): Task {
    const task = this.table.known(pid);
    if (isReachable(task)) return task;
    throw new DrvsError('NotFound', msg`task ${pid} is not running`, { hint: '`drvs ps` lists the tasks.' });
  }

  /** What is written to a connection that has closed is dropped: its `port.connect` reports how it ended. */
  async #write({ connection, isEnd }: Params<'port.write'>, body: Uint8Array): Promise<void> {
    const stream = this.#streams.get(connection);
    if (!stream?.writable) return;
    const { promise, resolve } = Promise.withResolvers<unknown>();
    stream.once('close', resolve).write(Buffer.from(body), resolve);
    if (isEnd) stream.end();
    await promise;
    stream.off('close', resolve);
  }
}

async function relay(pid: number, stream: Duplex, { chunk, signal }: RpcContext): Promise<void> {
  const close = () => stream.destroy();
  signal.addEventListener('abort', close);
  try {
    await chunk({ pid });
    for await (const bytes of stream.iterator({ destroyOnReturn: false })) await chunk({}, bytes);
    await chunk({ isEnd: true });
    // The task may close without having read everything.
    await finished(stream).catch(() => {});
  } catch {
    throw new DrvsError('StateConflict', msg`the connection to task ${pid} was reset`, {
      hint: 'The server closed it, the task ended, or the DRVM’s primary moved. Connect again.',
    });
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

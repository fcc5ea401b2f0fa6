// A real drvs-init as a plain process, connected to its InitSession as a supervisor would connect it.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Ending } from '../../libs/dvos/src/processes/ending.js';
import { initProgramFolder } from '../../libs/dvos/src/supervisor/host/init-program.js';
import type { Command } from '../../libs/dvos/src/supervisor/init/command.js';
import {
  type InitHandlers,
  InitSession,
  type InitSessionState,
} from '../../libs/dvos/src/supervisor/init/session.js';

interface Options extends Pick<InitHandlers, 'log' | 'resumesOutput'> {
  request?: InitHandlers['request'];
  /** As pid 1 of a namespace. */
  isPidOne?: boolean;
}

const running = new Set<InitTask>();

export async function endInitTasks(): Promise<void> {
  await Promise.all([...running].map((task) => task.end()));
}

export class InitTask {
  /** Gives the folder of drvs-init. The lab replaces it with a sanitized build. */
  static programs = initProgramFolder;
  session: InitSession;
  socket: Socket | null = null;
  process!: ChildProcess;
  readonly output = { stdout: [] as Uint8Array[], stderr: [] as Uint8Array[] };
  readonly events: unknown[] = [];
  readonly #exit = Promise.withResolvers<Ending>();
  #changed = Promise.withResolvers<void>();
  #server: Server | null = null;

  private constructor(
    readonly folder: string,
    private readonly options: Options,
  ) {
    this.session = this.#newSession();
  }

  static async start(command: Partial<Command> | string, options: Options = {}): Promise<InitTask> {
    const programs = await InitTask.programs();
    const task = new InitTask(await mkdtemp(join(tmpdir(), 'drvs-init-')), options);
    running.add(task);
    const given = typeof command === 'string' ? { argv: ['sh', '-c', command] } : command;
    const DRVS_LINK = join(task.folder, 'init.sock');
    const env = { PATH: `${programs}:/usr/bin:/bin`, DRVS_LINK, ...given.env };
    task.session.start({ argv: [], cwd: task.folder, stdin: true, ...given, env });
    task.listen();
    const wrapper = options.isPidOne ? ['unshare', '-Upf', '--map-user=1000', '--kill-child'] : [];
    const [file, ...args] = [...wrapper, join(programs, 'drvs-init')];
    task.process = spawn(file!, args, { env: { DRVS_LINK }, stdio: 'ignore' });
    return task;
  }

  get exit(): Promise<Ending> {
    return this.#exit.promise;
  }

  bytes(stream: 'stdout' | 'stderr' = 'stdout'): Buffer {
    return Buffer.concat(this.output[stream]);
  }

  async result(): Promise<{ exitCode: number; stdout: string; stderr: string }> {
    const { exitCode } = await this.exit;
    return { exitCode, stdout: this.bytes().toString(), stderr: this.bytes('stderr').toString() };
  }

  /** Checks again after everything that the init sends. */
  async until(isTrue: () => boolean): Promise<void> {
    while (!isTrue()) await this.#changed.promise;
  }

  shows(text: string, stream: 'stdout' | 'stderr' = 'stdout'): Promise<void> {
    return this.until(() => this.bytes(stream).includes(text));
  }

  async write(input: Uint8Array | string): Promise<void> {
    let rest = Buffer.from(input);
    await this.until(() => {
      rest = rest.subarray(this.session.write(rest));
      return rest.length === 0;
    });
  }

  listen(): void {
    this.#server = createServer((socket) => {
      this.disconnect();
      this.socket = socket;
      this.session.attach((bytes) => socket.write(bytes));
      socket.on('error', () => {});
      socket.on('close', () => this.socket === socket && this.disconnect());
      socket.on('data', (bytes: Buffer) => {
        if (this.socket === socket) this.session.receive(bytes);
        this.#changed.resolve();
        this.#changed = Promise.withResolvers();
      });
    }).listen(join(this.folder, 'init.sock'));
  }

  disconnect(): void {
    if (this.socket === null) return;
    this.socket.destroy();
    this.socket = null;
    this.session.disconnected();
  }

  detach(): Promise<void> {
    this.#server?.close();
    return this.session.detach();
  }

  /** As after a move of the primary or, without `keepsState`, a failover. */
  replaceSession({ keepsState }: { keepsState: boolean }): void {
    this.disconnect();
    const state = keepsState ? JSON.parse(JSON.stringify(this.session.save())) : undefined;
    this.session.close();
    this.session = this.#newSession(state);
  }

  async end(): Promise<void> {
    running.delete(this);
    if (this.process.exitCode === null && this.process.signalCode === null) {
      if (!this.#server?.listening) this.listen();
      this.session.signal(9);
      this.session.release();
      await once(this.process, 'exit');
    }
    this.#server?.close();
    this.disconnect();
    this.session.close();
    await rm(this.folder, { recursive: true, force: true });
  }

  #newSession(state?: InitSessionState): InitSession {
    return new InitSession(
      {
        output: (stream, bytes) => this.output[stream].push(Buffer.from(bytes)),
        exit: (ending) => this.#exit.resolve(ending),
        violation: (reason) => this.#exit.reject(new Error(reason)),
        request: this.options.request ?? (async () => '0 '),
        log: this.options.log,
        resumesOutput: this.options.resumesOutput,
        executed: (errno) => this.events.push({ errno }),
        joined: (status) => this.events.push(status),
        stopped: (isStopped) => this.events.push({ isStopped }),
      },
      state,
    );
  }
}

import { constants } from 'node:os';
import type { Readable, Writable } from 'node:stream';
import { DrvsError, LoginFrame, loginFrame, type StartProgressView } from '@drvs/contracts';
import type { ServerChannel, Session } from 'ssh2';
import { type ClassWarning, classWarningOf } from '../class-warning.js';
import { toClientError } from '../client-error.js';
import { DrvmLink, hasStopped } from '../drvm-link.js';
import { DrvmStream } from '../drvm-stream.js';
import type { Destination } from './destination.js';
import { loginFrames } from './login-frames.js';
import { UploadLimit } from './upload-limit.js';

const MAX_VARIABLES = 64;
/** As ssh's own failures. */
const FAILED = 255;
/** Those that the protocol names (RFC 4254, section 6.10). */
const SIGNALS = [
  'ABRT',
  'ALRM',
  'FPE',
  'HUP',
  'ILL',
  'INT',
  'KILL',
  'PIPE',
  'QUIT',
  'SEGV',
  'TERM',
  'USR1',
  'USR2',
] as const;

interface Program {
  command?: string;
  subsystem?: 'sftp';
}

interface Options {
  destination: Promise<Destination>;
  /** @returns the socket that leads to the client's agent, unless it could not be made */
  forwardAgent(): Promise<string | undefined>;
  env: Record<string, string>;
  /** Aborted when the channel or its connection has ended. */
  signal: AbortSignal;
  write(to: Writable, bytes: Uint8Array): Promise<void>;
}

/** A shell, a command or an SFTP server, in the person's login task or job. */
export class ShellChannel {
  #terminal: { rows: number; columns: number } | undefined;
  #stream: DrvmStream | undefined;
  #wantsAgent = false;

  constructor(
    session: Session,
    private readonly o: Options,
  ) {
    session.on('pty', (accept, _reject, info) => {
      this.#terminal = { rows: info.rows || 24, columns: info.cols || 80 };
      o.env.TERM = (info as { term?: string }).term || 'dumb';
      accept?.();
    });
    session.on('env', (accept, reject, { key, val }) => {
      // Clients send their locale unasked, and most images lack it.
      if (!/^(?!LANG$|LC_)[A-Za-z_]\w*$/.test(key) || Object.keys(o.env).length >= MAX_VARIABLES)
        return reject?.();
      o.env[key] = val;
      accept?.();
    });
    session.on('auth-agent', (accept) => {
      this.#wantsAgent = true;
      accept?.();
    });
    session.on('window-change', (accept, _reject, { rows, cols }) => {
      this.#terminal &&= { rows, columns: cols };
      this.#control(LoginFrame.resize, [rows, cols]);
      accept?.();
    });
    session.on('signal', (accept, reject, { name }) => {
      const known = SIGNALS.find((each) => each === name);
      if (known === undefined) return reject?.();
      this.#control(LoginFrame.signal, [constants.signals[`SIG${known}`]]);
      accept?.();
    });
    session.on('shell', (accept) => void this.#serve(accept()));
    session.on('exec', (accept, _reject, { command }) => void this.#serve(accept(), { command }));
    session.on('subsystem', (accept, reject, { name }) => {
      if (name !== 'sftp') return reject?.();
      this.#terminal = undefined;
      void this.#serve(accept(), { subsystem: 'sftp' });
    });
  }

  /** These are outside the channel's flow control, so they are dropped while the stream is full. */
  #control(type: number, numbers: number[]): void {
    if (this.#stream?.writable && !this.#stream.writableNeedDrain)
      this.#stream.write(loginFrame(type, numbers));
  }

  async #serve(channel: ServerChannel | undefined, program: Program = {}): Promise<void> {
    if (!channel) return;
    const { signal } = this.o;
    const close = (): void => void this.#stream?.destroy();
    for (const each of [channel, channel.stderr]) each.on('error', close);
    signal.addEventListener('abort', close);
    try {
      const status = await this.#run(channel, program);
      channel.exit(status & 0x7f ? 128 + (status & 0x7f) : status >> 8);
    } catch (error) {
      this.#report(channel, signal.aborted ? signal.reason : error);
      channel.exit(FAILED);
    }
    signal.removeEventListener('abort', close);
    close();
    channel.unpipe().resume().end();
  }

  #report(channel: ServerChannel, error: unknown): void {
    const { message, hint } = toClientError(error);
    this.#say(channel, hint ? `${message}. ${hint}` : message);
  }

  #say(channel: ServerChannel, text: string): void {
    if (channel.stderr.writable) channel.stderr.write(`drvs: ${text}${this.#terminal ? '\r\n' : '\n'}`);
  }

  /** @returns the status as wait(2) gives it */
  async #run(channel: ServerChannel, program: Program): Promise<number> {
    const { env, signal, write } = this.o;
    const destination = await this.o.destination;
    const { link } = destination;
    await this.#wake(link, channel);
    const agent = this.#wantsAgent && !program.subsystem && (await this.o.forwardAgent());
    if (agent) env.SSH_AUTH_SOCK = agent;
    signal.throwIfAborted();
    const terminal = this.#terminal;
    const say = (text: string): void => this.#say(channel, text);
    const opening = destination.openSession({ ...program, env, terminal });
    const stream = await link.explainWait(opening, say);
    this.#stream = stream;
    // Without a terminal, a write also waits whenever the command does not read.
    if (terminal) stream.onWait = say;
    signal.throwIfAborted();
    if (this.#terminal && this.#terminal !== terminal)
      this.#control(LoginFrame.resize, [this.#terminal.rows, this.#terminal.columns]);
    sendInput(link, program.subsystem ? this.#withinDiskLimit(link, channel, stream) : channel, stream);
    if (terminal) this.#warnOfClassEnd(link, channel);
    for await (const { type, body } of loginFrames(stream)) {
      if (type === LoginFrame.exit) return body.readUInt32BE();
      // A clock on a terminal is nobody, but a command's output may be a download.
      if (!terminal) link.noteDownload();
      await write(type === LoginFrame.stderr ? channel.stderr : channel, body);
    }
    await link.refresh();
    throw link.drvm.isUp ? new DrvsError('StateConflict', 'the login task has ended') : hasStopped(link.drvm);
  }

  #withinDiskLimit(link: DrvmLink, channel: ServerChannel, stream: DrvmStream): Readable {
    const reserve = (bytes: number): Promise<void> => {
      link.noteActivity();
      return stream.reserve(bytes);
    };
    const limit = new UploadLimit(reserve, (error) => this.#report(channel, error));
    return channel.pipe(limit).on('error', (error) => stream.destroy(error));
  }

  /** A terminal also shows the later starts, as when a key resumes a DRVM that must wait for room. */
  async #wake(link: DrvmLink, channel: ServerChannel): Promise<void> {
    let shown = '';
    const watcher = ({ state, position }: StartProgressView): void => {
      const text = `${link.drvm.name} ${position === null ? 'is starting' : `waits for room, at place ${position} in the line`}`;
      // A quick resume must not write over the screen of a running program.
      const isWorthSaying = position !== null || (this.#terminal && !this.#stream);
      if (text !== shown && state !== 'ready' && isWorthSaying) this.#say(channel, text);
      shown = text;
    };
    this.o.signal.throwIfAborted();
    link.startWatchers.add(watcher);
    this.o.signal.addEventListener('abort', () => link.startWatchers.delete(watcher));
    link.noteActivity();
    await link.wake();
    if (!this.#terminal) link.startWatchers.delete(watcher);
  }

  #warnOfClassEnd(link: DrvmLink, channel: ServerChannel): void {
    let shown: ClassWarning['stage'] | undefined;
    const warn = (warning?: ClassWarning): void => {
      if (warning && warning.stage !== shown) this.#say(channel, warning.en);
      shown = warning?.stage;
    };
    // A refusal by the API also ends the session, which reports it.
    channel.on('data', () =>
      link
        .minutesOfClass()
        .then(classWarningOf)
        .then(warn, () => {}),
    );
  }
}

function sendInput(link: DrvmLink, channel: Readable, stream: DrvmStream): void {
  const end = (): boolean => stream.writable && stream.write(loginFrame(LoginFrame.endOfInput));
  stream.on('drain', () => channel.resume());
  if (channel.readableEnded) end();
  channel.on('end', end).on('data', (bytes: Buffer) => {
    link.noteActivity();
    if (stream.writable && !stream.write(loginFrame(LoginFrame.stdin, bytes))) channel.pause();
  });
}

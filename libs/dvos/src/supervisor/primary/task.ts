/** A task as the primary knows it: its stored record, the session with its init, and its streams. */
import {
  type Attach,
  type OffsetRange,
  OUTPUT_WINDOW_BYTES,
  type ProcessRow,
  reviveMessage,
  type TaskIdentity,
  type TaskUsage,
  textFields,
} from '@drvs/contracts';
import { z } from 'zod';
import { Changes } from '../../driver/changes.js';
import { type EndReason } from '../../processes/ending.js';
import type { OutputLog } from '../../processes/output-log.js';
import { endOf, type OutputPiece, type StreamName } from '../../processes/segments.js';
import type { Command } from '../init/command.js';
import { type InitHandlers, InitSession, InitSessionState } from '../init/session.js';
import type { OutputMark, OutputRange, TaskRecord } from '../state/task-record.js';
import type { Places } from './places.js';
import {
  differenceNotice,
  RepeatedOutput,
  STREAMS,
  SUPERSEDED_NOTICE,
  withSupersededAsErrors,
} from './repeated-output.js';
import { ScreenState, TaskScreen } from './task-screen.js';

/** `lost`: it waits until no copy of it can be running, and then starts again; or it is suspended, or waits in the job queue. */
export type TaskState = 'starting' | 'running' | 'migrating' | 'lost' | 'ended';

/** Usage is compared over at least this long. */
const MIN_SAMPLE_MS = 500;

const Streams = z.object({
  /** The output that the attached client has consumed. Null: no client is waited for. */
  acknowledged: z.number().nullable(),
  isOutputClosed: z.boolean(),
  /** Whether its input comes from a client. */
  isInputStreamed: z.boolean(),
  /** Bytes of input that the session has accepted. Null until the init has said where its input file continues. */
  inputOffset: z.number().nullable(),
  /** Its session ended with a former primary, and its init has not joined the new one yet. */
  isOrphaned: z.boolean().optional(),
});

/** What only the primary's memory holds of a task. */
export const LiveState = z.object({
  session: InitSessionState,
  streams: Streams,
  screen: ScreenState.optional(),
  isStopped: z.boolean(),
  /** While it repeats a lost run: the offsets from which each stream's text has not been repeated yet. */
  unrepeated: z.object({ stdout: z.number(), stderr: z.number() }).optional(),
});
export type LiveState = z.infer<typeof LiveState>;

export interface TaskRequest
  extends Pick<Command, 'argv' | 'terminals' | 'caller'>,
    Pick<
      TaskRecord,
      | 'requestKey'
      | 'stdinPath'
      | 'temporaryFiles'
      | 'console'
      | 'user'
      | 'personId'
      | 'rights'
      | 'loginKey'
      | 'application'
      | 'siteApplication'
      | 'applicationJob'
      | 'reservation'
    > {
  /** Added to the default environment. */
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Shown in place of `argv[0]`. */
  readonly name?: string;
  /** Shown in place of the whole command. */
  readonly title?: string;
  readonly ppid?: number;
  /** Null: the least loaded. */
  readonly node: string | null;
  readonly avoid?: readonly string[];
  readonly restart?: boolean;
  readonly checkpointEverySeconds?: number;
  readonly attach?: Attach;
  /** Its caller has stopped waiting. Until the program runs or waits in the job queue, that withdraws it. */
  readonly signal?: AbortSignal;
  /** With either, it waits in the job queue. */
  readonly cpus?: number;
  readonly memoryMiB?: number;
}

/** The init's messages that concern more than the task itself. */
export type TaskHandlers = Pick<
  InitHandlers,
  'exit' | 'violation' | 'request' | 'joined' | 'resumesOutput'
> & { printed(bytes: number): void; recordChanged(): void };

export class Task {
  state: TaskState;
  session: InitSession;
  /** Notified when it has written, read or changed its state. */
  readonly changes = new Changes();
  readonly streams: z.infer<typeof Streams>;
  /** Of a console, until nobody can attach to it any more. */
  screen: TaskScreen | null;
  /** The latest from its present container. */
  usage: TaskUsage | null = null;
  /** The highest `peakBytes` of its containers, also after its end. */
  peakBytes = 0;
  /** CPUs in use; null until measured. */
  cpus: number | null = null;
  /** Consecutive reports in which its node did not list it as running. */
  missedReports = 0;
  /** How often the link to its node has broken. That ends a move or a checkpoint in progress. */
  disconnections = 0;
  /** The node on which a move has claimed room for it. */
  destination: number | undefined;
  /** While it is lost: by node, the pids of it and its descendants that may still run there. */
  readonly suspects = new Map<number, number[]>();
  /** It was asked to end, so it does not start again. */
  isTerminating = false;
  /** Its person prints faster than their rate allows. */
  isThrottled = false;
  /** Its output waits for room on the disk (output-room.ts). */
  isOutOfRoom = false;
  /** It was sent a signal that may end it. */
  isSignalled = false;
  /** Why the DRVM is ending it, if a failure is the cause. */
  givenUpBecause: EndReason | undefined;
  /** After its end: resolves when its container is removed, and its last usage is known. */
  removed: Promise<void> = Promise.resolve();
  /** Why its program could not be executed, or 0; null until the init has tried. */
  execErrno: number | null = null;
  /** Of an init that was restored from a periodic checkpoint: the bytes of its output that the log has from before. */
  receivedBefore: number | undefined;
  #repeat: RepeatedOutput | undefined;
  #isStopped: boolean;
  #sample: { atMs: number; cpuMs: number } | null = null;

  constructor(
    readonly record: TaskRecord,
    readonly log: OutputLog,
    private readonly handlersOf: (task: Task) => TaskHandlers,
    live?: LiveState,
  ) {
    this.state = record.ending ? 'ended' : live ? 'running' : 'starting';
    this.streams = live?.streams ?? {
      acknowledged: null,
      isOutputClosed: false,
      isInputStreamed: false,
      inputOffset: null,
    };
    this.screen = record.console && (live?.screen || !record.ending) ? new TaskScreen(live?.screen) : null;
    this.#isStopped = live?.isStopped ?? false;
    this.session = this.#newSession(live?.session);
    log.isWhole = record.keepsOutput === true;
    log.onFlushed = () => {
      this.session.outputStored(log.storedEnd);
      this.pace();
    };
    const last = record.checkpoints?.last;
    // Release 0.5.0 forgot the base when it began a resume. A first run's output starts at 0.
    if (last && !last.output) last.outputBase ??= record.outputBase ?? 0;
    // The comparison does not pass to the next primary. After a crash, the task resumes again (adoption.ts).
    if (live?.unrepeated && record.checkpoints?.isRepeating) {
      this.#setRepeat(undefined);
      this.supersedeOutput(live.unrepeated);
    }
    this.pace();
  }

  get pid(): number {
    return this.record.pid;
  }

  get slot(): number {
    return this.record.slot;
  }

  /** Undefined where the people share an account. */
  get uid(): number | undefined {
    return this.record.account?.uid;
  }

  /** Of its node. */
  get index(): number {
    return this.record.index;
  }

  get command(): string {
    return this.record.command;
  }

  get memoryBytes(): number {
    return this.usage?.memoryBytes ?? 0;
  }

  /** What its slice must have for it. */
  get committedBytes(): number {
    const { reservation, container } = this.record;
    // A job's container uses the memory that its caller has reserved.
    if (reservation && container) return 0;
    return reservation ? reservation.memoryMiB * 1_048_576 : this.memoryBytes;
  }

  /** It could not resume with its DRVM, and waits in its checkpoint. */
  get isPostponed(): boolean {
    return this.record.suspended?.postponed !== undefined;
  }

  /** Whether it starts again after it is lost. */
  get isRecoverable(): boolean {
    return this.record.restart !== undefined || this.record.checkpoints?.last !== undefined;
  }

  get identity(): TaskIdentity {
    const { pid, slot, reservation, account, user, container, job } = this.record;
    return { pid, slot, reservation, account, user, container, job };
  }

  /** Blocks the task's output while it is throttled, or the disk is full, or the pool, the attached client or a console's viewers are behind. */
  pace(): void {
    const { log, screen } = this;
    const acknowledged = this.streams.acknowledged ?? Number.POSITIVE_INFINITY;
    log.retain(acknowledged);
    if (this.state === 'ended') return;
    this.session.pauseOutput(
      this.isThrottled ||
        this.isOutOfRoom ||
        log.isBehind ||
        log.end - acknowledged >= OUTPUT_WINDOW_BYTES ||
        !!screen?.isBehind,
    );
  }

  measured(usage: TaskUsage, atMs: number): void {
    this.usage = usage;
    this.peakBytes = Math.max(this.peakBytes, usage.peakBytes ?? 0);
    const elapsedMs = atMs - (this.#sample?.atMs ?? Number.NEGATIVE_INFINITY);
    if (elapsedMs < MIN_SAMPLE_MS) return;
    if (this.#sample) this.cpus = (usage.cpuMs - this.#sample.cpuMs) / elapsedMs;
    this.#sample = { atMs, cpuMs: usage.cpuMs };
  }

  /** Its container is gone; the next one counts from zero. */
  settleUsage(): void {
    this.record.cpuMs += this.usage?.cpuMs ?? 0;
    this.usage = null;
    this.#sample = null;
    this.missedReports = 0;
  }

  /** For another init: after a restart, or a restore from a checkpoint. */
  renewSession(): void {
    this.session.close();
    this.#isStopped = false;
    this.streams.inputOffset = null;
    this.streams.isOrphaned = false;
    this.record.outputBase = undefined;
    this.receivedBefore = undefined;
    this.#setRepeat(undefined);
    this.session = this.#newSession();
    this.pace();
  }

  /** While its init is disconnected for a periodic checkpoint. */
  markOutput(): OutputMark {
    const { log, record } = this;
    const offsetOf = (stream: StreamName): number => this.#repeat?.offsetOf(stream) ?? log.end;
    return {
      stdout: offsetOf('stdout'),
      stderr: offsetOf('stderr'),
      received: record.outputBase === undefined ? undefined : log.end - record.outputBase,
      notices: [],
    };
  }

  /** Before a resume from a periodic checkpoint. @returns false if its output cannot be compared with the lost run's */
  async expectRepeat(mark: OutputMark | undefined): Promise<boolean> {
    const repeat = mark && (await RepeatedOutput.load(this.log, mark, this.#superseded));
    this.receivedBefore = mark?.received;
    this.#setRepeat(repeat?.isComplete ? undefined : repeat);
    return repeat !== undefined || this.log.end === 0;
  }

  /** For an init that has resumed from a checkpoint without a mark, and sends its output from its own `offset` on. */
  markResumedOutput(offset: number): void {
    const last = this.record.checkpoints?.last;
    if (last?.outputBase === undefined || last.output) return;
    const start = last.outputBase + offset;
    last.output = { stdout: start, stderr: start, received: offset, notices: [] };
    this.supersedeOutput(last.output);
  }

  /** For a task that will print its text from these offsets on again, without a comparison. */
  supersedeOutput(starts: Readonly<Record<StreamName, number>>): void {
    const streams = STREAMS.filter((stream) => starts[stream] < this.log.end);
    for (const stream of streams) this.#supersede(stream, starts[stream]);
    if (streams.length > 0) this.notice(SUPERSEDED_NOTICE);
  }

  get #superseded(): OutputRange[] {
    return this.record.superseded ?? [];
  }

  #supersede(stream: StreamName, start: number): void {
    const others = this.#superseded.filter((range) => range.stream !== stream || range.start < start);
    this.record.superseded = [...others, { stream, start, end: this.log.end }];
  }

  /** The parts of its log whose standard output is superseded. */
  get supersededRanges(): OffsetRange[] {
    return this.#superseded
      .filter(({ stream }) => stream === 'stdout')
      .map(({ start, end }) => ({ start, end }));
  }

  /** A client that was attached meanwhile has received that text as standard output. Text that is no longer kept counts as such. */
  async hasSupersededStdout(): Promise<boolean> {
    for (const { start, end } of this.supersededRanges) {
      for (let next = start; next < end;) {
        const pieces = await this.log.read(next);
        if (
          pieces[0]?.offset !== next ||
          pieces.some(({ stream, offset }) => stream === 'stdout' && offset < end)
        )
          return true;
        next = endOf(pieces.at(-1)!);
      }
    }
    return false;
  }

  async readOutput(offset: number): Promise<OutputPiece[]> {
    const pieces = await this.log.read(offset);
    // The next primary must know all that a reader has of a lost run, to compare or supersede it.
    if (this.isRecoverable && pieces.length > 0) await this.log.flush(endOf(pieces.at(-1)!));
    return withSupersededAsErrors(pieces, this.#superseded);
  }

  /** Adds a line of DRVS's own to its standard error. */
  notice(text: string): void {
    const { log, record } = this;
    const start = log.end;
    log.append('stderr', Buffer.from(`drvs: ${text}\n`));
    record.checkpoints?.last?.output?.notices.push([start, log.end]);
    if (record.outputBase !== undefined) record.outputBase += log.end - start;
    this.changes.notify();
  }

  #setRepeat(repeat: RepeatedOutput | undefined): void {
    this.#repeat = repeat;
    if (this.record.checkpoints) this.record.checkpoints.isRepeating = repeat && true;
  }

  #abandonRepeat(stream: StreamName): void {
    const rest = this.#repeat?.abandon(stream);
    if (rest === undefined) return;
    this.#supersede(stream, rest.start);
    this.notice(differenceNotice(stream, rest.bytes));
  }

  /** @returns the bytes that the lost run has not printed already */
  #withoutRepeat(repeat: RepeatedOutput, stream: StreamName, bytes: Uint8Array): Uint8Array {
    const fresh = repeat.compare(stream, bytes);
    if (fresh.length > 0) this.#abandonRepeat(stream);
    if (this.record.outputBase !== undefined) this.record.outputBase += fresh.length - bytes.length;
    return fresh;
  }

  /** @param screenBytes limits the earlier output of a console that is kept */
  save(screenBytes?: number): LiveState {
    const { session, streams, screen } = this;
    return {
      session: session.save(),
      streams,
      screen: screen?.save(screenBytes),
      isStopped: this.#isStopped,
      unrepeated: this.#repeat && this.markOutput(),
    };
  }

  /** For a lost task that runs again, from its beginning or from a checkpoint. */
  startAgainOn({ index, name }: { index: number; name: string }): void {
    Object.assign(this.record, { index, node: name, target: undefined, pinned: undefined });
    this.state = 'starting';
    this.cpus = null;
    this.renewSession();
  }

  row(places: Pick<Places, 'nameOf' | 'isUp'>): ProcessRow {
    const { pid, ppid, node, command, startedAt, ending, cpuMs, pinned, checkpoints, job } = this.record;
    const states = {
      starting: 'starting',
      migrating: 'migrating',
      lost: 'waiting',
      ended: 'zombie',
    } as const;
    const isUnreachable = this.state === 'running' && !places.isUp(this.index);
    const state = isUnreachable ? 'lost' : this.state;
    const awaited = (isUnreachable ? [this.index] : [...this.suspects.keys()])
      .map((index) => places.nameOf(index))
      .join(' and ');
    const place = this.isPostponed
      ? `a node that can resume it: ${this.record.suspended!.postponed}`
      : checkpoints?.held
        ? 'its owner to resume or end it'
        : 'a node';
    const wait = awaited ? `${awaited} to return or be fenced` : place;
    return {
      pid,
      ppid,
      node,
      state: state !== 'running' ? states[state] : this.#isStopped ? 'stopped' : 'running',
      cpuMs: Math.round(cpuMs + (this.usage?.cpuMs ?? 0)),
      memoryBytes: this.memoryBytes,
      command: state === 'lost' ? `${command} [waiting for ${wait}]` : command,
      endpoint: 0,
      startedAt: new Date(startedAt).toISOString(),
      exitCode: ending?.exitCode ?? null,
      signal: ending?.signal ?? null,
      ...(pinned !== undefined && textFields('pinned', reviveMessage(pinned, this.record.pinnedText))),
      ...(this.record.account && { account: this.record.account.name }),
      ...(job !== undefined && { job, reservedBytes: this.committedBytes }),
      ...(checkpoints &&
        !ending && {
          checkpoints: {
            everySeconds: checkpoints.everySeconds,
            lastAt: checkpoints.last ? new Date(checkpoints.last.at).toISOString() : null,
            failure: checkpoints.failures?.reason ?? null,
            failureText: checkpoints.failures?.reasonText,
            held: checkpoints.held ?? null,
            heldText: checkpoints.held ? checkpoints.heldText : undefined,
          },
        }),
    };
  }

  /** The output of an application is a service's log, of which only the end is kept. */
  #store(stream: StreamName, bytes: Uint8Array): void {
    const { record, log, streams } = this;
    const isRun = record.ppid === 0 && record.application === undefined && !record.isSilent;
    if (isRun && streams.acknowledged === null && !streams.isOutputClosed) {
      record.keepsOutput = true;
      log.isWhole = true;
    }
    log.append(stream, bytes);
  }

  #newSession(state?: InitSessionState): InitSession {
    const { printed, recordChanged, ...given } = this.handlersOf(this);
    const handlers: InitHandlers = {
      ...given,
      log: this.record.console ? undefined : this.log,
      output: (stream, bytes) => {
        const repeat = this.#repeat;
        if (this.record.console) this.screen?.append(bytes);
        else this.#store(stream, repeat ? this.#withoutRepeat(repeat, stream, bytes) : bytes);
        if (repeat?.isComplete) {
          this.#setRepeat(undefined);
          recordChanged();
        }
        printed(bytes.length);
        this.pace();
        this.changes.notify();
      },
      exit: (ending) => {
        for (const stream of STREAMS) this.#abandonRepeat(stream);
        this.#setRepeat(undefined);
        given.exit(ending);
      },
      executed: (errno) => {
        this.execErrno = errno;
        this.changes.notify();
      },
      inputRoom: () => this.changes.notify(),
      stopped: (isStopped) => {
        this.#isStopped = isStopped;
      },
    };
    return new InitSession(handlers, state);
  }
}

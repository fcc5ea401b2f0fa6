import { DEFAULT_TERMS } from '../../abi/process-terms.js';
import { LOADER_VERSION } from '../../loader/meta.js';
import { PAGE_BYTES } from '../../loader/shared-memory.js';
import { CachedDescriptors } from './cached-descriptors.js';
import type { PackedRecord, ProcessRecord } from './image.js';
import { packInterrupted, unpackInterrupted } from './interrupted.js';
import { bitsOf, numberOfBits } from './machine-state.js';
import type { GuestProcess } from './process.js';

/** All of a process but its memory's contents, for its way to another node; it is frozen and stays so. */
export function packProcess(process: GuestProcess, ipc: Uint8Array): PackedRecord {
  const hasBegun = process.isSuspended;
  const machine = hasBegun ? process.captureMachine() : null;
  const stack = process.savedStack.subarray(0, process.savedStackBytes);
  const reply = process.replyData();
  const record: ProcessRecord = {
    loaderVersion: LOADER_VERSION,
    endpoint: process.endpoint,
    pid: process.pid,
    args: process.args,
    env: process.env,
    programHash: process.programHash,
    terms: process.terms,
    isSuspended: hasBegun,
    memoryPages: machine?.memoryPages ?? process.module.meta.memory.initialPages,
    globals: machine?.globals ?? [],
    wait: process.wait,
    // What a light sleeper waits for may happen during the move, so it checks again at once.
    wakeAt: process.isLightSleeper ? 0 : Number.isFinite(process.wakeAt) ? process.wakeAt : null,
    isStopped: process.isStopped,
    step: process.step,
    scratch: [...process.scratch].map(bitsOf),
    outcome: process.outcome,
    hasResult: process.hasResult,
    result: process.result,
    monotonicMs: process.monotonicMs(),
    cpuMs: process.cpuMsUsed,
    io: process.io,
    message: [...process.message.words],
    signals: process.signals.pack(),
    handler: process.handler,
    signal: process.signal,
    interrupted: process.interrupted.map(packInterrupted),
    alarmDueMs: Number.isFinite(process.alarm.dueMs) ? process.alarm.dueMs : null,
    cached: process.cached === null ? undefined : [...process.cached],
    log: process.log?.pack(),
    stackBytes: stack.length,
    replyBytes: reply.length,
  };
  return { record, stack, reply, ipc };
}

/** The other side of `packProcess`: everything but the machine, which `restoreMachine` takes on. */
export function unpackProcess(process: GuestProcess, { record, stack, reply }: PackedRecord): void {
  process.memoryBytes = record.memoryPages * PAGE_BYTES;
  process.clockOffsetMs = record.monotonicMs - performance.now();
  process.isSuspended = record.isSuspended;
  process.savedStack = stack;
  process.savedStackBytes = stack.length;
  process.reply = reply;
  process.wait = record.wait;
  process.wakeAt = record.wakeAt ?? Number.POSITIVE_INFINITY;
  process.isStopped = record.isStopped;
  process.step = record.step;
  process.scratch.set(record.scratch.map(numberOfBits));
  process.outcome = record.outcome;
  process.hasResult = record.hasResult;
  process.result = record.result;
  process.terms = record.terms ?? DEFAULT_TERMS;
  process.cpuMsUsed = record.cpuMs;
  Object.assign(process.io, record.io);
  process.message.words.set(record.message);
  process.signals.unpack(record.signals);
  process.handler = record.handler;
  process.signal = record.signal;
  process.interrupted = record.interrupted.map(unpackInterrupted);
  process.cached = record.cached === undefined ? null : new CachedDescriptors(record.cached);
  process.alarm.dueMs = record.alarmDueMs ?? Number.POSITIVE_INFINITY;
}

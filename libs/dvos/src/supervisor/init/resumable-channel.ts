import { DrvsError, msg } from '@drvs/contracts';
import { z } from 'zod';
import { Changes } from '../../driver/changes.js';
import { Frame, MAX_DATA_BYTES, ProtocolViolation, words } from './frames.js';

const Counters = z.object({
  /** Chosen by its client. */
  name: z.string(),
  /** In flight in each direction. */
  windowBytes: z.int(),
  sendCredit: z.int(),
  /** Bytes that the init may still send. */
  granted: z.int(),
  writeOffset: z.int(),
  /** Of the first unacknowledged byte. */
  readOffset: z.int(),
  phase: z.enum(['connecting', 'open', 'refused', 'closed']),
  isReadEnded: z.boolean(),
  isWriteEnded: z.boolean(),
});
type Counters = z.infer<typeof Counters>;
export const ResumableState = Counters.extend({ base64: z.string() });
export type ResumableState = z.infer<typeof ResumableState>;

export const newResumableState = (name: string, windowBytes: number): ResumableState => ({
  name,
  windowBytes,
  sendCredit: windowBytes,
  granted: 0,
  writeOffset: 0,
  readOffset: 0,
  phase: 'connecting',
  isReadEnded: false,
  isWriteEnded: false,
  base64: '',
});

/** A connection inside a task that is read and written by offsets, and that passes to the next primary with its session. */
export class ResumableChannel {
  readonly changes = new Changes();
  readonly state: Counters;
  usedAtMs = performance.now();
  #unacknowledged: Buffer[];

  constructor(
    private readonly send: (type: number, body?: Uint8Array) => void,
    { base64, ...state }: ResumableState,
  ) {
    this.state = state;
    this.#unacknowledged = base64 === '' ? [] : [Buffer.from(base64, 'base64')];
  }

  save(): ResumableState {
    return { ...this.state, base64: this.#joined().toString('base64') };
  }

  /** @throws ProtocolViolation */
  receive(type: number, body: Buffer): void {
    const { state } = this;
    if (type === Frame.opened) state.phase = 'open';
    else if (type === Frame.close) state.phase = state.phase === 'connecting' ? 'refused' : 'closed';
    else if (type === Frame.end) state.isReadEnded = true;
    else if (type === Frame.credit && body.length === 4)
      state.sendCredit = Math.min(state.windowBytes, state.sendCredit + body.readUInt32BE());
    else if (type === Frame.data && body.length > 0 && body.length <= state.granted) {
      state.granted -= body.length;
      if (this.#unacknowledged.push(Buffer.from(body)) > 256) this.#joined();
    } else throw new ProtocolViolation(`frame type ${type} is unexpected, or exceeds its credit`);
    this.changes.notify();
  }

  acknowledge(offset: number): void {
    const { state } = this;
    let count = offset - state.readOffset;
    const heldBytes = this.#unacknowledged.reduce((sum, { length }) => sum + length, -count);
    if (count < 0 || heldBytes < 0) throw outOfStep(offset);
    this.#unacknowledged = this.#unacknowledged.flatMap((piece) => {
      const rest = piece.subarray(count);
      count -= piece.length - rest.length;
      return rest.length > 0 ? [rest] : [];
    });
    state.readOffset = offset;
    const credit = state.windowBytes - state.granted - heldBytes;
    if (credit < state.windowBytes / 4) return;
    state.granted += credit;
    this.send(Frame.credit, words(credit));
  }

  get isReadable(): boolean {
    return this.#unacknowledged.length > 0 || this.state.isReadEnded || this.state.phase !== 'open';
  }

  /** @throws DrvsError StateConflict when the connection was reset, once all that came before is read */
  read(offset: number): { bytes: Buffer; isEnd: boolean } {
    const { isReadEnded, phase, readOffset } = this.state;
    if (offset !== readOffset) throw outOfStep(offset);
    const bytes = this.#joined();
    if (bytes.length === 0 && !isReadEnded && phase !== 'open') throw streamEnded();
    return { bytes, isEnd: isReadEnded };
  }

  /** Bytes ahead of the client's own, outside its offsets. */
  greet(bytes: Uint8Array): void {
    this.state.sendCredit -= bytes.length;
    for (let at = 0; at < bytes.length; at += MAX_DATA_BYTES)
      this.send(Frame.data, bytes.subarray(at, at + MAX_DATA_BYTES));
  }

  /** A closed connection discards the bytes. @returns whether all of them are taken */
  write(offset: number, bytes: Uint8Array, isEnd: boolean): boolean {
    const { state } = this;
    if (offset > state.writeOffset) throw outOfStep(offset);
    const rest = bytes.subarray(state.writeOffset - offset);
    const taken = state.phase === 'open' ? rest.subarray(0, Math.max(0, state.sendCredit)) : rest;
    if (state.phase === 'open') this.greet(taken);
    state.writeOffset += taken.length;
    if (taken.length < rest.length) return false;
    if (isEnd && !state.isWriteEnded) this.send(Frame.end);
    state.isWriteEnded ||= isEnd;
    return true;
  }

  close(): void {
    this.send(Frame.close);
    this.receive(Frame.close, Buffer.alloc(0));
  }

  #joined(): Buffer {
    if (this.#unacknowledged.length > 1) this.#unacknowledged = [Buffer.concat(this.#unacknowledged)];
    return this.#unacknowledged[0] ?? Buffer.alloc(0);
  }
}

export const streamEnded = (): DrvsError =>
  new DrvsError('StateConflict', 'the connection into the DRVM has ended', {
    hint: 'Its program closed it or ended, or a node failed. Connect again.',
    details: { reason: 'stream-ended' },
  });

const outOfStep = (offset: number): DrvsError =>
  new DrvsError('InvalidInput', msg`the connection cannot continue at byte ${offset}`);

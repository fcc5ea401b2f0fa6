/**
 * Flow control between processes and attached clients, by TTY line. It is part of VFS's replicated state: replicas
 * block the same calls as the primary, and it moves with the primary.
 */
import { DrvsError, type InputStatus, MAX_INPUT_BYTES, msg, OUTPUT_WINDOW_BYTES } from '@drvs/contracts';
import { EPIPE, SUSPENDED } from '@drvs/drvmm-core';
import { z } from 'zod';
import { PIPE_BUF_BYTES } from '../../abi/file-limits.js';
import { EIO } from '../../abi/statuses.js';
import type { TerminalDriver } from './device.js';
import type { WaitingCalls } from './waiting-calls.js';

/** Unread input of all processes together. Beyond it, each buffers only PIPE_BUF_BYTES. */
const MAX_TOTAL_INPUT_BYTES = 8 * 1_048_576;
const NO_BYTES = Buffer.alloc(0);

const StoredAttachment = z.object({
  line: z.int(),
  written: z.int(),
  /** Null: the client is gone, and writers do not wait. */
  acknowledged: z.int().nullable(),
  isOutputClosed: z.boolean(),
  received: z.int(),
  /** `broken`: the client left before the end of file. */
  inputState: z.enum(['open', 'ended', 'broken']),
  /** Base64. */
  unread: z.string(),
});
export const AttachmentsHandover = z.array(StoredAttachment);
export type Attachment = Omit<z.infer<typeof StoredAttachment>, 'unread'> & { unread: Buffer };

export type ClientEvent =
  | { kind: 'acknowledge'; offset: number; close: boolean }
  | { kind: 'input'; offset: number; bytes: Uint8Array; end: boolean }
  | { kind: 'detach' }
  | { kind: 'remove' };

/** What can be used without going through the replication log. */
export type AttachmentsView = Pick<
  Attachments,
  'lines' | 'has' | 'isAttached' | 'inputStatus' | 'inputRoom' | 'onRead'
>;

export class Attachments {
  readonly #byLine = new Map<number, Attachment>();
  /** Called when a process has consumed input. */
  onRead: (line: number) => void = () => {};

  constructor(
    private readonly logs: TerminalDriver,
    private readonly waiting: WaitingCalls,
  ) {}

  lines(): number[] {
    return [...this.#byLine.keys()];
  }

  get(line: number): Attachment | undefined {
    return this.#byLine.get(line);
  }

  has(line: number): boolean {
    return this.#byLine.has(line);
  }

  isAttached(line: number): boolean {
    return typeof this.get(line)?.acknowledged === 'number';
  }

  /** A restarted process keeps the attachment it had. */
  open(line: number, hasInput: boolean): void {
    if (this.#byLine.has(line)) return;
    const inputState = hasInput ? 'open' : 'ended';
    this.restore([
      { line, written: 0, acknowledged: 0, isOutputClosed: false, received: 0, inputState, unread: '' },
    ]);
  }

  apply(line: number, event: ClientEvent): void {
    const attachment = this.get(line);
    if (attachment === undefined) return;
    if (event.kind === 'input') this.#accept(attachment, event);
    else if (event.kind === 'acknowledge') {
      attachment.isOutputClosed ||= event.close;
      const offset = Math.min(event.offset, attachment.written);
      attachment.acknowledged = Math.max(attachment.acknowledged ?? 0, offset);
    } else {
      attachment.acknowledged = null;
      if (attachment.inputState === 'open') attachment.inputState = 'broken';
      if (event.kind === 'remove') this.#byLine.delete(line);
    }
    this.logs.retain?.(line, attachment.acknowledged);
    this.waiting.changed(attachment);
    this.waiting.revive();
  }

  #accept(attachment: Attachment, { offset, bytes, end }: ClientEvent & { kind: 'input' }): void {
    const { line, received, inputState } = attachment;
    if (inputState === 'ended') return;
    if (inputState === 'broken') {
      throw new DrvsError(
        'StateConflict',
        msg`the input of process ${line} was cut off after ${received} bytes`,
        {
          hint: 'Its client was disconnected for too long. Run the program again.',
        },
      );
    }
    if (offset > received) {
      throw new DrvsError(
        'InvalidInput',
        msg`offset ${offset} leaves a gap in the input of process ${line}`,
        {
          field: 'offset',
          hint: msg`Continue at offset ${received}.`,
        },
      );
    }
    const accepted = bytes.subarray(received - offset).subarray(0, this.inputRoom(line));
    if (accepted.length > 0) attachment.unread = Buffer.concat([attachment.unread, accepted]);
    attachment.received += accepted.length;
    if (end && attachment.received === offset + bytes.length) attachment.inputState = 'ended';
  }

  inputStatus(line: number): InputStatus {
    const attachment = this.get(line);
    return { nextOffset: attachment?.received ?? 0, closed: attachment?.inputState !== 'open' };
  }

  /** Bytes that the next piece of input may have. */
  inputRoom(line: number): number {
    let total = 0;
    for (const { unread } of this.#byLine.values()) total += unread.length;
    const piece = total < MAX_TOTAL_INPUT_BYTES ? MAX_INPUT_BYTES : PIPE_BUF_BYTES;
    return (this.get(line)?.unread.length ?? 0) <= piece ? piece : 0;
  }

  /** @returns the bytes available, 0 at the end of file, EIO after truncated input, or SUSPENDED */
  readable({ unread, inputState }: Attachment): number {
    if (unread.length > 0 || inputState === 'ended') return unread.length;
    return inputState === 'open' ? SUSPENDED : EIO;
  }

  read(attachment: Attachment, target: Uint8Array): number {
    if (target.length === 0) return 0;
    const { unread, line } = attachment;
    if (unread.length === 0) return this.readable(attachment);
    const count = unread.copy(target);
    attachment.unread = count === unread.length ? NO_BYTES : unread.subarray(count);
    this.onRead(line);
    return count;
  }

  /** @returns the bytes logged, a negative status, or SUSPENDED while the window is full */
  write(attachment: Attachment, minor: number, bytes: Uint8Array): number {
    const { written, acknowledged } = attachment;
    if (attachment.isOutputClosed) return EPIPE;
    if (acknowledged !== null && written - acknowledged >= OUTPUT_WINDOW_BYTES) return SUSPENDED;
    const count = this.logs.write(minor, bytes);
    if (count > 0) attachment.written += count;
    return count;
  }

  handover(): z.infer<typeof AttachmentsHandover> {
    return [...this.#byLine.values()].map((each) => ({ ...each, unread: each.unread.toString('base64') }));
  }

  restore(handover: z.infer<typeof AttachmentsHandover>): void {
    for (const each of handover) {
      this.#byLine.set(each.line, { ...each, unread: Buffer.from(each.unread, 'base64') });
      this.logs.retain?.(each.line, each.acknowledged);
    }
  }
}

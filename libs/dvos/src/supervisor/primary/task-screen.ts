/** The screen of a task's console. It is kept in memory only, and the task waits for its fastest viewer. */
import { z } from 'zod';
import { SCREEN_BYTES, Screen } from '../../processes/screen.js';
import { OUTPUT_WINDOW_BYTES } from '../init/session.js';

const MAX_LAG_BYTES = 128 * 1024;
/** After a pause, a window may still arrive on each stream. */
const KEPT_BYTES = 2 * (MAX_LAG_BYTES + OUTPUT_WINDOW_BYTES);

export const ScreenState = z.object({ end: z.number(), base64: z.string(), isSeen: z.boolean() });
type ScreenState = z.infer<typeof ScreenState>;

export class TaskScreen extends Screen {
  constructor(state?: ScreenState) {
    super(KEPT_BYTES);
    if (state === undefined) return;
    this.restore(state.end, Buffer.from(state.base64, 'base64'));
    this.isSeen = state.isSeen;
  }

  get isBehind(): boolean {
    return this.viewers.size > 0 && [...this.viewers].every(({ next }) => this.end - next > MAX_LAG_BYTES);
  }

  /** Keeps what a viewer has yet to get, and up to `maxBytes` for later viewers. */
  save(maxBytes = SCREEN_BYTES): ScreenState {
    const { end } = this;
    const from = Math.min(
      end - Math.min(maxBytes, SCREEN_BYTES),
      ...[...this.viewers].map(({ next }) => next),
    );
    return { end, base64: this.read(from, KEPT_BYTES).bytes.toString('base64'), isSeen: this.isSeen };
  }
}

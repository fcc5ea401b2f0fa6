/** What a console has shown. It is kept in memory only, and the console's programs wait for its fastest viewer. */
import { z } from 'zod';
import { SCREEN_LOG_BYTES, ScreenLog } from '../../storage/tty/screen-log.js';
import { OUTPUT_WINDOW_BYTES } from '../init/session.js';

const MAX_LAG_BYTES = 128 * 1024;
/** After a pause, a window may still arrive on each stream. */
const KEPT_BYTES = 2 * (MAX_LAG_BYTES + OUTPUT_WINDOW_BYTES);

export const ScreenState = z.object({ end: z.number(), base64: z.string(), isSeen: z.boolean() });
type ScreenState = z.infer<typeof ScreenState>;

export class Screen {
  readonly log = new ScreenLog(KEPT_BYTES);
  /** `next`: the offset that the viewer has reached. */
  readonly viewers = new Set<{ next: number }>();
  isSeen = false;

  constructor(state?: ScreenState) {
    if (state === undefined) return;
    this.log.restore(state.end, Buffer.from(state.base64, 'base64'));
    this.isSeen = state.isSeen;
  }

  get isBehind(): boolean {
    return (
      this.viewers.size > 0 && [...this.viewers].every(({ next }) => this.log.end - next > MAX_LAG_BYTES)
    );
  }

  save(): ScreenState {
    const { end } = this.log;
    const from = Math.min(end - SCREEN_LOG_BYTES, ...[...this.viewers].map(({ next }) => next));
    return { end, base64: this.log.read(from, KEPT_BYTES).bytes.toString('base64'), isSeen: this.isSeen };
  }
}

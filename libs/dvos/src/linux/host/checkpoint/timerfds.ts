import { editEntries, integerIn, withValues } from './criu-tables.js';

/** Field numbers from CRIU's fdinfo.proto and timerfd.proto. */
const TIMERFD = 12;
const [TICKS, FLAGS, SECONDS, NANOSECONDS, PERIOD_SECONDS, PERIOD_NANOSECONDS] = [5, 6, 7, 8, 9, 10];
const [TFD_TIMER_ABSTIME, TFD_TIMER_CANCEL_ON_SET] = [1, 2];

/**
 * Corrects the timerfds in files.img.
 * - The kernel rearms a periodic timer when its tick is read. Until then it shows no time left, and CRIU would disarm it.
 * - CRIU makes the time left absolute by adding whole seconds only. So such a timer would fire up to a second early, and a
 *   disarmed one at once. It becomes relative, unless it must notice changes of the clock; then it gets another second.
 */
export const withCorrectTimers = (files: Buffer): Buffer =>
  editEntries(files, TIMERFD, (timer) => {
    const value = (field: number): number => integerIn(timer, field);
    const awaitsRead = value(TICKS) > 0 && value(SECONDS) === 0 && value(NANOSECONDS) === 0;
    const seconds = value(awaitsRead ? PERIOD_SECONDS : SECONDS);
    const nanoseconds = value(awaitsRead ? PERIOD_NANOSECONDS : NANOSECONDS);
    const both = TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET;
    const staysAbsolute = (value(FLAGS) & both) === both && seconds + nanoseconds > 0;
    return withValues(timer, {
      [FLAGS]: staysAbsolute ? both : 0,
      [SECONDS]: seconds + Number(staysAbsolute),
      [NANOSECONDS]: nanoseconds,
    });
  });

/** Signals, exit statuses, journals, streams and consoles, for a kind of DVOS in another package. */
export { type Console, ConsoleManager, type ConsoleProvider } from './consoles.js';
export { type Ending, EndingShape, endingOfExit, endingOfSignal, isFault, waitStatusOf } from './ending.js';
export { HostOutputStore, SEGMENT_BYTES } from './host-output-store.js';
export { LocalJournal } from './journal.js';
export { Screen } from './screen.js';
export { type OutputPiece, piecesFrom, type StreamName } from './segments.js';
export {
  MAX_SIGNALS,
  SIGABRT,
  SIGALRM,
  SIGCHLD,
  SIGCONT,
  SIGFPE,
  SIGHUP,
  SIGILL,
  SIGINT,
  SIGKILL,
  SIGPIPE,
  SIGQUIT,
  SIGSEGV,
  SIGSTOP,
  SIGTERM,
  SIGTSTP,
  SIGTTIN,
  SIGTTOU,
  SIGWINCH,
  SIGXCPU,
  type SignalAction,
  signalByNumber,
  signalNamed,
} from './signals.js';
export {
  AttachedStreams,
  type OutputRequest,
  type OutputResult,
  type OutputSource,
  sendOutput,
} from './streams.js';

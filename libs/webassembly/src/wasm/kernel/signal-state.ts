import {
  MAX_SIGNALS,
  SIGCONT,
  SIGKILL,
  SIGSTOP,
  type SignalAction,
  signalByNumber,
} from '@drvs/dvos/processes';

/** Dispositions: what else a signal may be given is the index of a function in the program's table. */
export const DEFAULT = 0;
export const IGNORE = 1;

const bitOf = (signal: number): number => 1 << (signal - 1);
/** Nothing stands in the way of these two. */
const UNSTOPPABLE = bitOf(SIGKILL) | bitOf(SIGSTOP);

/** As it travels: mask, pending, and the dispositions that are not the default ones. */
export interface PackedSignals {
  readonly mask: number;
  readonly pending: number;
  readonly dispositions: readonly (readonly [signal: number, disposition: number])[];
}

/** What a process does about signals, and which have come that it has not taken. In sets, signal n has bit n - 1. */
export class SignalState {
  mask = 0;
  #pending = 0;
  #dispositions: Int32Array | null = null;

  dispositionOf(signal: number): number {
    return this.#dispositions?.[signal] ?? DEFAULT;
  }

  /** @returns the former one, or null when this signal's cannot be changed */
  setDisposition(signal: number, disposition: number): number | null {
    if (signalByNumber(signal) === undefined || UNSTOPPABLE & bitOf(signal)) return null;
    const former = this.dispositionOf(signal);
    this.#dispositions ??= new Int32Array(MAX_SIGNALS + 1);
    this.#dispositions[signal] = disposition;
    return former;
  }

  setMask(mask: number): void {
    this.mask = mask & ~UNSTOPPABLE;
  }

  /** A signal has come. @returns what is to be done at once; `catch`: nothing, but a handler waits to be run */
  take(signal: number): SignalAction | 'catch' {
    const known = signalByNumber(signal);
    if (known === undefined) return 'ignore';
    const disposition = this.dispositionOf(signal);
    if (disposition === IGNORE) return signal === SIGCONT ? 'continue' : 'ignore';
    if (disposition === DEFAULT && known.action === 'ignore') return 'ignore';
    if (this.mask & bitOf(signal)) {
      this.#pending |= bitOf(signal);
      return signal === SIGCONT ? 'continue' : 'ignore';
    }
    if (disposition === DEFAULT) return known.action;
    this.#pending |= bitOf(signal);
    return 'catch';
  }

  /** Signals that have come and are not blocked. */
  get due(): number {
    return this.#pending & ~this.mask;
  }

  /** The lowest signal that is due, which is so no longer. */
  next(): number {
    const signal = 32 - Math.clz32(this.due & -this.due);
    this.#pending &= ~bitOf(signal);
    return signal;
  }

  /** While its handler runs, a signal is blocked. */
  block(signal: number): void {
    this.mask |= bitOf(signal);
  }

  /** A child has its parent's, and nothing pending. */
  copyFrom(parent: SignalState): void {
    this.mask = parent.mask;
    this.#dispositions = parent.#dispositions?.slice() ?? null;
  }

  /** Another program has no handlers yet; what was ignored stays so. */
  forgetHandlers(): void {
    this.#dispositions?.forEach((disposition, signal, all) => {
      if (disposition !== IGNORE) all[signal] = DEFAULT;
    });
  }

  pack(): PackedSignals {
    const dispositions = [...(this.#dispositions ?? [])].flatMap((disposition, signal) =>
      disposition === DEFAULT ? [] : [[signal, disposition] as const],
    );
    return { mask: this.mask, pending: this.#pending, dispositions };
  }

  unpack({ mask, pending, dispositions }: PackedSignals): void {
    this.mask = mask;
    this.#pending = pending;
    for (const [signal, disposition] of dispositions) this.setDisposition(signal, disposition);
  }
}

/**
 * Whether a history of concurrent operations could have been done one after another, each at some instant between
 * its call and its return (Herlihy and Wing 1990): the search of Wing and Gong with Lowe's memory of what was tried,
 * as in Porcupine (Athalye). The objects of a history are judged apart, as linearizability is local.
 */
export interface ObservedOperation<Input, Output> {
  readonly input: Input;
  /** Undefined: never heard of; it may have happened at any time after the call, or not at all. */
  readonly output: Output | undefined;
  readonly calledAt: number;
  /** Infinite without an output. */
  readonly returnedAt: number;
}

/** What the object is when used by one alone. */
export interface SequentialModel<State, Input, Output> {
  readonly initial: State;
  /** The state afterwards, or null when the output cannot be. */
  step(state: State, input: Input, output: Output | undefined): State | null;
  /** Equal for equal states only. */
  keyOf(state: State): string;
  /** Whether an operation with this output never changes the object, whatever its state. */
  isReading(input: Input, output: Output): boolean;
}

export type Verdict = 'linearizable' | 'violated' | 'undecided';

interface Entry {
  readonly operation: number;
  readonly isCall: boolean;
  match: Entry | null;
  previous: Entry | null;
  next: Entry | null;
}

const MAX_STEPS = 300_000;

export function checkLinearizable<State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  history: readonly ObservedOperation<Input, Output>[],
  maxSteps = MAX_STEPS,
): Verdict {
  const head = linked(history);
  const twins = twinsOf(history);
  const done = new OperationSet(history.length);
  const seen = new Set<string>();
  const trail: { entry: Entry; state: State; isFree: boolean }[] = [];
  let state = model.initial;
  let left = history.filter(({ output }) => output !== undefined).length;

  /** What only reads and can come now may as well do so: no order without that needs to be tried. */
  const isFree = ({ operation }: Entry): boolean => {
    const { input, output } = history[operation]!;
    return (
      output !== undefined && model.isReading(input, output) && model.step(state, input, output) !== null
    );
  };
  /** False: it cannot come here, or what follows from it was tried. */
  const place = (entry: Entry, isForced: boolean): boolean => {
    const { input, output } = history[entry.operation]!;
    const twin = twins[entry.operation]!;
    const next = twin >= 0 && !done.has(twin) ? null : model.step(state, input, output);
    if (next === null) return false;
    done.flip(entry.operation);
    const key = done.key() + model.keyOf(next);
    if (seen.has(key)) {
      done.flip(entry.operation);
      return false;
    }
    seen.add(key);
    trail.push({ entry, state, isFree: isForced });
    state = next;
    if (output !== undefined) left--;
    lift(entry);
    return true;
  };

  let entry: Entry | null = head.next;
  for (let steps = 0; left > 0; steps++) {
    if (steps > maxSteps) return 'undecided';
    if (entry === head.next) {
      let free = entry;
      while (free?.isCall && !isFree(free)) free = free.next;
      if (free?.isCall) {
        entry = place(free, true) ? head.next : null;
        continue;
      }
    }
    if (entry?.isCall) {
      entry = place(entry, false) ? head.next : entry.next;
      continue;
    }
    // A return before its call was placed, or the end: the last choice was wrong.
    const last = trail.pop();
    if (last === undefined) return 'violated';
    state = last.state;
    done.flip(last.entry.operation);
    if (history[last.entry.operation]!.output !== undefined) left++;
    unlift(last.entry);
    entry = last.isFree ? null : last.entry.next;
  }
  return 'linearizable';
}

/** Which operations of a history are placed; of one history all keys have one length. */
class OperationSet {
  readonly #words: number[];

  constructor(size: number) {
    this.#words = new Array<number>(Math.ceil(size / 16)).fill(0);
  }

  has(operation: number): boolean {
    return ((this.#words[operation >> 4]! >> (operation & 15)) & 1) === 1;
  }

  flip(operation: number): void {
    this.#words[operation >> 4]! ^= 1 << (operation & 15);
  }

  key(): string {
    return String.fromCharCode(...this.#words);
  }
}

/**
 * Of operations without a response that are the same, one that was called later need not be tried before one that was
 * called earlier: for each, the one before it, or -1.
 */
function twinsOf(history: readonly ObservedOperation<unknown, unknown>[]): number[] {
  const lastOf = new Map<string, number>();
  const twins = new Array<number>(history.length).fill(-1);
  const unanswered = [...history.keys()].filter((at) => history[at]!.output === undefined);
  unanswered.sort((a, b) => history[a]!.calledAt - history[b]!.calledAt);
  for (const at of unanswered) {
    const key = JSON.stringify(history[at]!.input);
    twins[at] = lastOf.get(key) ?? -1;
    lastOf.set(key, at);
  }
  return twins;
}

function linked(history: readonly ObservedOperation<unknown, unknown>[]): Entry {
  const head: Entry = { operation: -1, isCall: false, match: null, previous: null, next: null };
  const moments: { at: number; entry: Entry }[] = [];
  history.forEach(({ calledAt, returnedAt, output }, operation) => {
    const back: Entry = { operation, isCall: false, match: null, previous: null, next: null };
    const call: Entry = {
      operation,
      isCall: true,
      match: output === undefined ? null : back,
      previous: null,
      next: null,
    };
    moments.push({ at: calledAt, entry: call });
    if (output !== undefined) moments.push({ at: returnedAt, entry: back });
  });
  // Calls before returns of the same instant: they may have overlapped.
  moments.sort((a, b) => a.at - b.at || Number(b.entry.isCall) - Number(a.entry.isCall));
  let last = head;
  for (const { entry } of moments) {
    last.next = entry;
    entry.previous = last;
    last = entry;
  }
  return head;
}

function lift(call: Entry): void {
  for (const entry of [call, call.match]) {
    if (entry === null) continue;
    entry.previous!.next = entry.next;
    if (entry.next !== null) entry.next.previous = entry.previous;
  }
}

function unlift(call: Entry): void {
  for (const entry of [call.match, call]) {
    if (entry === null) continue;
    entry.previous!.next = entry;
    if (entry.next !== null) entry.next.previous = entry;
  }
}

export type RegisterInput =
  | { kind: 'read' }
  | { kind: 'write'; value: string }
  | { kind: 'compareAndSet'; expected: string; value: string }
  | { kind: 'add'; amount: number };

/** Of a read: the value; of an addition: the sum; of compareAndSet: '' when done, else what it found with '!' before. */
export type RegisterOutput = string;

export const registerModel: SequentialModel<string, RegisterInput, RegisterOutput> = {
  initial: '',
  keyOf: (state) => state,
  isReading: ({ kind }, output) => kind === 'read' || (kind === 'compareAndSet' && output !== ''),
  step(state, input, output) {
    switch (input.kind) {
      case 'read':
        return output === undefined || output === state ? state : null;
      case 'write':
        return input.value;
      case 'compareAndSet':
        if (state === input.expected) return output === undefined || output === '' ? input.value : null;
        return output === undefined || output === `!${state}` ? state : null;
      case 'add': {
        const sum = String(Number(state === '' ? 0 : state) + input.amount);
        return output === undefined || output === sum ? sum : null;
      }
    }
  },
};

/**
 * Without the writes that have no response and whose value nobody saw: whether they happened makes no difference, as
 * nothing with a response can stand between them and the next write.
 */
export function withoutUnseen(
  history: readonly ObservedOperation<RegisterInput, RegisterOutput>[],
): ObservedOperation<RegisterInput, RegisterOutput>[] {
  const seen = new Set<string>();
  for (const { input, output } of history) {
    if (output !== undefined && input.kind === 'read') seen.add(output);
    if (input.kind !== 'compareAndSet') continue;
    seen.add(input.expected);
    if (output?.startsWith('!')) seen.add(output.slice(1));
  }
  return history.filter(
    ({ input, output }) => output !== undefined || !('value' in input) || seen.has(input.value),
  );
}

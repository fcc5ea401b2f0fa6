import type { ReplicaEffect, StateMachine } from '../consensus/replica.js';
import type { World } from './world.js';

/** Commands differ in length, so that their records end anywhere in a sector of the disk. */
const MAX_PADDING_BYTES = 40;
/** Commands of one replica that are in progress at a time. */
const OUTSTANDING = 8;

/** Counts the commands that it has applied, and returns each with its number. */
export class CounterMachine implements StateMachine {
  #count = 0;

  apply(command: Uint8Array): Uint8Array {
    return Buffer.from(`${++this.#count} ${Buffer.from(command)}`);
  }

  snapshot(): Uint8Array {
    return Buffer.from(String(this.#count));
  }

  restore(snapshot: Uint8Array): void {
    this.#count = Number(Buffer.from(snapshot));
  }
}

interface Call {
  readonly command: string;
  /** The highest number that anybody had been given when the call began. */
  readonly after: number;
}

/**
 * Proposes commands as a ConsensusNode's user does, and checks that the group's counter is linearizable (Herlihy and
 * Wing 1990): each call gets the result of its own command, with a number that no other call gets, and that is higher
 * than those of all calls that had ended before it began.
 */
export class CounterWorkload {
  /** By replica and id. */
  readonly #calls: Map<number, Call>[];
  readonly #history: { readonly after: number; readonly number: number }[] = [];
  #commands = 0;
  #highest = 0;
  isOpen = true;

  constructor(
    readonly world: World,
    readonly group: number,
    replicas: number,
  ) {
    this.#calls = Array.from({ length: replicas }, () => new Map());
  }

  get isIdle(): boolean {
    return this.#calls.every((calls) => calls.size === 0);
  }

  /** @returns the command that the replica is to propose under `id`, or null for none */
  begin(replica: number, id: number): Buffer | null {
    const calls = this.#calls[replica]!;
    if (!this.isOpen || calls.size >= OUTSTANDING) return null;
    const command = `command ${++this.#commands}`.padEnd(16 + this.world.random.below(MAX_PADDING_BYTES));
    calls.set(id, { command, after: this.#highest });
    return Buffer.from(command);
  }

  end(replica: number, effect: ReplicaEffect & { kind: 'answer' | 'refuse' }): void {
    const calls = this.#calls[replica]!;
    const call = calls.get(effect.id);
    calls.delete(effect.id);
    // A change of members is no call of the workload.
    if (call === undefined || effect.kind === 'refuse') return;
    const result = Buffer.from(effect.result).toString();
    const number = Number.parseInt(result, 10);
    if (result !== `${number} ${call.command}`) this.#violation(`"${call.command}" is answered "${result}"`);
    this.#highest = Math.max(this.#highest, number);
    this.#history.push({ after: call.after, number });
    this.world.count('operations');
  }

  /** The replica has crashed, so its calls get no response. */
  abandon(replica: number): void {
    this.#calls[replica]!.clear();
  }

  judge(): void {
    const given = new Set<number>();
    for (const { after, number } of this.#history) {
      if (number <= after) this.#violation(`a call that began after ${after} was given gets ${number}`);
      else if (given.has(number)) this.#violation(`two calls get ${number}`);
      given.add(number);
    }
    this.world.count('historiesJudged');
  }

  #violation(what: string): void {
    this.world.violation(`group ${this.group}: linearizability: ${what}`);
  }
}

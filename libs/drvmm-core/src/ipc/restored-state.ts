/**
 * The IPC state of a process that continues after all containers were restarted. Queues are not saved: a message that
 * nobody has taken is still with its sender, which sends it again. Only a request that its receiver has taken stays in flight.
 */
import { LOCATING } from './local-process.js';
import { packState, unpackState } from './process-state.js';

export interface SavedCalls {
  readonly epoch: number;
  /** The request for whose reply it waits. */
  readonly request: { readonly target: number; readonly sequence: number } | null;
  /** By caller, the sequence of each request that it has taken and not replied to. */
  readonly owed: ReadonlyMap<number, number>;
}

/** @throws ProcessStateInvalid */
export function savedCallsOf(state: Uint8Array): SavedCalls {
  const { epoch, phase, callTarget, sequence, owed } = unpackState(state).header;
  return {
    epoch,
    request: phase === 'outstanding' ? { target: callTarget, sequence } : null,
    owed: new Map(owed),
  };
}

/**
 * @param index the container on which it continues
 * @param takenAt the container of the process that has taken its request; null: nobody has
 */
export function restoredState(state: Uint8Array, index: number, takenAt: number | null): Uint8Array {
  const { header, callData, endData } = unpackState(state);
  const sentTo = takenAt ?? LOCATING;
  return packState({ ...header, from: index, trail: [], mustVerify: false, sentTo }, callData, endData);
}

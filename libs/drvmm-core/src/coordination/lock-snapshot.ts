import { ByteReader, ByteWriter, CodecGarbage } from '../codec/byte-cursor.js';
import type { GateRequest, LockState } from './lock-table.js';

/**
 * The lock table in handovers and suspend images. The format also has leases, numbered operations, their results and
 * registers. The reader skips them, and the writer gives them the values with which release 0.5.0 continues.
 */
const VERSION = 1;
const LEASE_MS = 3_600_000;
/** The number of every waiting operation, and of each process's latest one. Holds have the number 0. */
export const WAITING_OPERATION = 1;
const STATUS_WAITING = 1;
const MAX_COUNT = 1_000_000;
const MAX_NAME_BYTES = 256;
/** What a leader says of itself: an address, not a document. */
export const MAX_LEADER_VALUE_BYTES = 256;

/** @param processes all that the handover names */
export function encodeLocks(state: LockState, processes: readonly number[]): Buffer {
  const w = new ByteWriter(4_096).u8(VERSION).u64(0).u64(state.lastToken);
  const list = <T>(items: Iterable<T>, write: (item: T) => void): void => {
    const all = [...items];
    w.u32(all.length);
    for (const item of all) write(item);
  };
  const request = ({ process, mode, permits, value }: GateRequest, operation: number): ByteWriter =>
    w.u64(process).u64(operation).u8(mode).u32(permits).bytes(value);
  list(processes, (process) => {
    // Its lease and deadline, no acknowledged operation, and one result.
    w.u64(process).u32(LEASE_MS).u64(LEASE_MS).u64(0).u32(0);
    w.u32(1).u64(WAITING_OPERATION).u8(STATUS_WAITING).u64(0).u32(0);
    list(state.involved.get(process) ?? [], (name) => w.text(name));
  });
  list(state.gates, ([name, { capacity, holders, queue }]) => {
    w.text(name).u32(capacity);
    list(holders, (hold) => {
      w.u64(hold.token);
      request(hold, 0);
    });
    list(queue, (waiter) => request(waiter, WAITING_OPERATION));
  });
  list(state.barriers, ([name, { parties, waiting }]) => {
    w.text(name).u32(parties);
    list(waiting, (process) => w.u64(process).u64(WAITING_OPERATION));
  });
  list(state.conditions, ([name, waiting]) => {
    w.text(name);
    list(waiting, ({ process, lock }) => w.u64(process).u64(WAITING_OPERATION).text(lock));
  });
  // No registers.
  return w.u32(0).finish();
}

/** @throws CodecGarbage */
export function decodeLocks(bytes: Uint8Array): LockState {
  const r = new ByteReader(bytes);
  const version = r.u8();
  if (version !== VERSION) throw new CodecGarbage(`a snapshot of version ${version}`);
  const list = <T>(read: () => T): T[] => Array.from({ length: r.count(MAX_COUNT) }, read);
  const name = (): string => r.text(MAX_NAME_BYTES);
  const value = (): Uint8Array => r.ownBytes(MAX_LEADER_VALUE_BYTES);
  const caller = (): number => {
    const [process, _operation] = [r.u64(), r.u64()];
    return process;
  };
  const request = (): GateRequest => ({ process: caller(), mode: r.u8(), permits: r.u32(), value: value() });
  const involvement = (): [number, Set<string>] => {
    const [process, _leaseMs, _deadlineMs, _acknowledged] = [r.u64(), r.u32(), r.u64(), r.u64()];
    const [_awaited, _results] = [list(() => r.u64()), list(() => [r.u64(), r.u8(), r.u64(), value()])];
    return [process, new Set(list(name))];
  };
  const gate = () => ({
    capacity: r.u32(),
    holders: list(() => ({ token: r.u64(), ...request() })),
    queue: list(request),
  });
  const [_timeMs, lastToken] = [r.u64(), r.u64()];
  const state: LockState = {
    lastToken,
    involved: new Map(list(involvement)),
    gates: new Map(list(() => [name(), gate()])),
    barriers: new Map(list(() => [name(), { parties: r.u32(), waiting: list(caller) }])),
    conditions: new Map(list(() => [name(), list(() => ({ process: caller(), lock: name() }))])),
  };
  // No registers.
  r.count(0);
  r.end();
  return state;
}

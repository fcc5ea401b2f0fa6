import { EINVAL, OK, SUSPENDED } from '../ipc/errors.js';
import { DEV_READ, DEV_WRITE, type DeviceReply } from './device-protocol.js';

/** What a caller wants of a disk. */
export interface DiskRequest {
  /** DEV_READ, DEV_WRITE or DEV_FLUSH. */
  readonly kind: number;
  /** Bytes from the disk's beginning. */
  readonly offset: number;
  readonly length: number;
  /** DEVICE_DURABLE, or 0. */
  readonly flags: number;
}

interface Transfer extends DiskRequest {
  readonly request: number;
  /** null: in progress. */
  outcome: Uint8Array | number | null;
}

/**
 * What has been asked of one disk, at most one transfer for each caller. All can be asked again with the same effect, so
 * that nothing of this has to go on at another primary.
 */
export class DiskTransfers {
  readonly #byCaller = new Map<number, Transfer>();

  /** @returns the result of the caller's transfer, once; SUSPENDED while it is in progress; null: it has none. */
  take(caller: number, wanted: DiskRequest): Uint8Array | number | null {
    const transfer = this.#byCaller.get(caller);
    if (transfer === undefined) return null;
    const { kind, offset, length, outcome } = transfer;
    const isSame = kind === wanted.kind && offset === wanted.offset && length === wanted.length;
    if (isSame && outcome === null) return SUSPENDED;
    this.#byCaller.delete(caller);
    return isSame ? outcome : null;
  }

  begin(caller: number, wanted: DiskRequest, request: number): void {
    this.#byCaller.set(caller, { ...wanted, request, outcome: null });
  }

  /** @returns whether the disk's link is as it should be. */
  ended({ request, status }: DeviceReply, data: Uint8Array): boolean {
    for (const [caller, transfer] of this.#byCaller) {
      if (transfer.request !== request) continue;
      const { kind, length } = transfer;
      // The back end does not have it open: it is asked again.
      if (status === EINVAL) this.#byCaller.delete(caller);
      else if (status !== OK) transfer.outcome = status;
      else transfer.outcome = kind === DEV_READ ? data.slice() : kind === DEV_WRITE ? length : OK;
      return status !== EINVAL;
    }
    return true;
  }

  has(caller: number): boolean {
    return this.#byCaller.has(caller);
  }

  /** Nothing is in progress. */
  get isIdle(): boolean {
    return [...this.#byCaller.values()].every(({ outcome }) => outcome !== null);
  }

  /** @param status what all get who wait. */
  fail(status: number): void {
    for (const transfer of this.#byCaller.values()) transfer.outcome ??= status;
  }

  clear(): void {
    this.#byCaller.clear();
  }

  gone(caller: number): void {
    this.#byCaller.delete(caller);
  }
}

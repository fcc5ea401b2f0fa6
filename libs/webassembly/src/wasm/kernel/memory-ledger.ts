import { DrvsError, msg } from '@drvs/contracts';
import { DEFAULT_TERMS, type ProcessTerms, reserveOf } from '../../abi/process-terms.js';
import type { Modules } from './modules.js';

/** So much code of running programs fits beside the DVOS in its part of the node's memory; more takes the place of guests. */
const CODE_BYTES_FREE = 16 * 1024 * 1024;

/** A process, as the ledger knows it. Only the ledger writes to it. */
export interface Account {
  readonly terms: ProcessTerms;
  chargedBytes: number;
  /** The user in whose sum they are. */
  chargedUid: number | undefined;
}

const mib = (bytes: number) => `${Math.ceil(bytes / 1_048_576)} MiB`;

/** Who holds how much of the memory that a container has for guests. A lower limit takes nothing away: it only stops growth. */
export class MemoryLedger {
  #bytes = 0;
  /** Of users that have a quota. */
  readonly #byUid = new Map<number, number>();

  constructor(
    private limit: number,
    private readonly modules: Pick<Modules, 'codeBytes' | 'evictIdle'>,
  ) {}

  get limitBytes(): number {
    return this.limit;
  }

  set limitBytes(bytes: number) {
    this.limit = bytes;
    this.modules.evictIdle();
  }

  get freeBytes(): number {
    return Math.max(0, this.limit - this.usedBytes);
  }

  get usedBytes(): number {
    return this.#bytes + Math.max(0, this.modules.codeBytes - CODE_BYTES_FREE);
  }

  /** For the kernel itself. @returns false when there is not so much */
  reserve(bytes: number): boolean {
    if (this.usedBytes + bytes > this.limitBytes) return false;
    this.#bytes += bytes;
    this.modules.evictIdle();
    return true;
  }

  /** Reserves until the result is disposed; nothing unless `bytes` is positive. @throws DrvsError as `refusal` */
  borrow(what: string, bytes: number): Disposable {
    if (bytes > 0 && !this.reserve(bytes)) throw this.refusal(what, bytes, DEFAULT_TERMS);
    return { [Symbol.dispose]: () => this.release(Math.max(0, bytes)) };
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }

  /** Whether a process on these terms may have `moreBytes`. */
  hasRoom(terms: ProcessTerms, moreBytes: number): boolean {
    return moreBytes <= this.#roomOnNode(terms) && moreBytes <= this.#roomOfUser(terms);
  }

  /** Whether the node lacks `moreBytes` that the user's quota would allow. */
  lacksOnNodeOnly(terms: ProcessTerms, moreBytes: number): boolean {
    return moreBytes > this.#roomOnNode(terms) && moreBytes <= this.#roomOfUser(terms);
  }

  /**
   * The account holds `bytes` in all from now on. @returns false, and nothing is changed, when it may not grow so much
   * @param overdraftBytes by so much the limits may be exceeded
   */
  charge(account: Account, bytes: number, overdraftBytes = 0): boolean {
    const moreBytes = bytes - account.chargedBytes;
    if (moreBytes > 0 && !this.hasRoom(account.terms, moreBytes - overdraftBytes)) return false;
    this.enter(account, bytes);
    return true;
  }

  /** The same whatever the limits, under the account's present terms. */
  enter(account: Account, bytes: number): void {
    this.#addTo(account.chargedUid, -account.chargedBytes);
    account.chargedUid = account.terms.quota?.uid;
    account.chargedBytes = bytes;
    this.#addTo(account.chargedUid, bytes);
    this.modules.evictIdle();
  }

  /** Which limit a process on these terms meets first, as the end of a sentence. */
  shortage(terms: ProcessTerms): string {
    return this.#isQuotaNearer(terms)
      ? `its user is limited to ${mib(terms.quota!.bytes)} on this node`
      : 'the DRVM has no more on this node';
  }

  /** Why `what` cannot have `bytes`: ProgramTooLarge (never here), or InsufficientResources (not now). */
  refusal(what: string, bytes: number, terms: ProcessTerms): DrvsError {
    const needs = `${what} needs ${mib(bytes)}`;
    const limit = mib(this.limitBytes);
    if (bytes > this.limitBytes)
      return new DrvsError('ProgramTooLarge', msg`${needs}; the DRVM has ${limit} for programs there`, {
        hint: 'Give the DRVM more memory on that node, or start the program on a node where it has more.',
      });
    if (this.#isQuotaNearer(terms))
      return new DrvsError('InsufficientResources', msg`${needs}, and ${this.shortage(terms)}`, {
        hint: 'Stop other programs of the user on that node, or raise "memory" in /etc/limits.conf and log in again.',
      });
    const free = mib(this.freeBytes);
    return new DrvsError('InsufficientResources', msg`${needs}; ${free} of ${limit} are free there`, {
      hint: 'Stop other programs of the DRVM on that node, or choose another node.',
    });
  }

  #isQuotaNearer(terms: ProcessTerms): boolean {
    return this.#roomOfUser(terms) < this.#roomOnNode(terms);
  }

  #roomOnNode(terms: ProcessTerms): number {
    return this.limitBytes + reserveOf(terms) - this.usedBytes;
  }

  #roomOfUser({ quota }: ProcessTerms): number {
    return quota === undefined ? Number.POSITIVE_INFINITY : quota.bytes - (this.#byUid.get(quota.uid) ?? 0);
  }

  #addTo(uid: number | undefined, bytes: number): void {
    this.#bytes += bytes;
    if (uid === undefined) return;
    const sum = (this.#byUid.get(uid) ?? 0) + bytes;
    if (sum === 0) this.#byUid.delete(uid);
    else this.#byUid.set(uid, sum);
  }
}

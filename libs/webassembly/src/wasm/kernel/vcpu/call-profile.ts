/** What a system call costs a process that is on a vCPU: the way to the kernel's thread, and back. */
const CALL_MS = 0.05;
/** So much is remembered: twenty calls in a row bring a process to the kernel's thread, a millisecond without any back. */
const MAX_CREDIT_MS = 1;

/** Whether a process computes for so long between its system calls that a thread of its own is worth their way. */
export class CallProfile {
  isComputing = false;
  #creditMs = 0;

  /** It has run for `ms`, and made so many calls. */
  note(ms: number, calls: number): void {
    this.#creditMs = Math.min(MAX_CREDIT_MS, Math.max(0, this.#creditMs + ms - calls * CALL_MS));
    if (this.#creditMs === MAX_CREDIT_MS) this.isComputing = true;
    else if (this.#creditMs === 0) this.isComputing = false;
  }
}

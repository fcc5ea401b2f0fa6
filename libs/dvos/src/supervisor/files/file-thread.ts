/**
 * A thread for synchronous calls on many small files. Each asynchronous call would wake two threads, which takes far longer
 * than the call, and concurrent ones would let a hung pool hold all of libuv's threads.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

/** It serves one call at a time. */
export class FileThread<Request> implements AsyncDisposable {
  readonly #worker: Worker;

  /** @param serve the thread's whole program. It is passed as text, so it uses no other name of its module and names no function. */
  constructor(serve: (...args: number[]) => void, ...args: number[]) {
    this.#worker = new Worker(`(${serve})(${args})`, { eval: true, execArgv: [] });
    // A call that is waiting gets the error.
    this.#worker.on('error', () => {}).unref();
  }

  async call<Result>(request: Request): Promise<Result> {
    if (this.#worker.threadId < 0) throw new Error('the thread for the files has ended');
    this.#worker.postMessage(request);
    return (await once(this.#worker, 'message'))[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}

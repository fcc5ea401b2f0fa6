/** The requests that an attached client makes besides following the output. All can be repeated. */

import { type Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { DrvsError, MAX_INPUT_BYTES } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { type ApiClient, FOLLOW_RETRY_MS, type ProcessId, sleep } from '../api/client.js';
import { isTransient } from '../api/output-stream.js';

const RETRY_PAUSE_MS = 500;
const NO_BYTES = Buffer.alloc(0);

export class AttachedProcess {
  #inputOffset = 0;

  constructor(
    private readonly api: ApiClient,
    private readonly id: ProcessId,
    private readonly signal: AbortSignal,
  ) {}

  async acknowledge(offset: number): Promise<void> {
    const { api, id, signal } = this;
    try {
      await this.#retrying(() =>
        api.post('/drvms/{drvm}/processes/{pid}/acknowledge', { ...id, body: { offset }, signal }),
      );
    } catch (error) {
      // An older DRVS has no flow control; what it drops is reported at the end.
      if (DrvsError.from(error).code !== 'NotFound') throw error;
    }
  }

  /** Sends input as it comes; what arrives during a request goes with the next one. */
  sendInput(input: Readable): Promise<void> {
    const target = new Writable({
      highWaterMark: MAX_INPUT_BYTES,
      writev: (chunks, done) => {
        const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer));
        // Once the process has ended, nothing more is read.
        this.#send(bytes, false).then((isOpen) => isOpen && done(), done);
      },
      final: (done) => void this.#send(NO_BYTES, true).then(() => done(), done),
    });
    return pipeline(input, target, { signal: this.signal });
  }

  /** @returns whether the process takes more */
  async #send(bytes: Buffer, end: boolean): Promise<boolean> {
    const { api, id, signal } = this;
    const start = this.#inputOffset;
    do {
      const offset = this.#inputOffset;
      const piece = bytes.subarray(offset - start).subarray(0, MAX_INPUT_BYTES);
      const value = await this.#retrying(() =>
        api.put('/drvms/{drvm}/processes/{pid}/input', {
          ...id,
          query: { offset, end },
          bytes: () => piece,
          signal,
        }),
      );
      if (value.closed) return false;
      this.#inputOffset = value.nextOffset;
    } while (this.#inputOffset < start + bytes.length);
    return true;
  }

  async #retrying<T>(request: () => Promise<T>): Promise<T> {
    const deadline = new Deadline(FOLLOW_RETRY_MS);
    for (;;) {
      try {
        return await request();
      } catch (error) {
        if (!isTransient(error) || deadline.hasPassed) throw error;
        await sleep(RETRY_PAUSE_MS, this.signal);
      }
    }
  }
}

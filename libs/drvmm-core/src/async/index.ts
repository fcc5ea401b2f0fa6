/** Time limits, polling and serial queues, for every process that runs on the host's clock. */
export { Deadline, poll, pollIntervalMs, unlessAborted, within } from './deadline.js';
export { forEachConcurrently } from './for-each-concurrently.js';
export { Semaphore } from './semaphore.js';
export { KeyedQueue, SerialQueue } from './serial-queue.js';

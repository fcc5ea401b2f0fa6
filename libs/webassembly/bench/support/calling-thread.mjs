// A thread that calls the one that started it so many times, as a vCPU thread calls the kernel; then it says that it is idle.
import { workerData } from 'node:worker_threads';
import { Mailbox, State } from '../../dist/wasm/kernel/vcpu/mailbox.js';

const mailbox = new Mailbox(workerData.buffer);
for (;;) {
  mailbox.yieldToKernel(State.idle);
  for (let call = 0; call < workerData.calls; call++) mailbox.yieldToKernel(State.calling);
}

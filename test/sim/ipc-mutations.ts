import { IpcKernel } from '@drvs/drvmm-core';
import type { ProtocolMutation } from './protocol-mutations.js';

const kernel = (name: string, seed: number, mutant: typeof IpcKernel): ProtocolMutation => ({
  name,
  seed,
  events: 1,
  createKernel: (options) => new mutant(options),
});

export const IPC_MUTATIONS: readonly ProtocolMutation[] = [
  kernel(
    'the source of a migration keeps its copy',
    1,
    class extends IpcKernel {
      override commitAway(): void {}
    },
  ),
  kernel(
    'a process whose migration is rolled back stays frozen',
    1,
    class extends IpcKernel {
      override rollback(): void {}
    },
  ),
  kernel(
    'a frame that comes again is taken again',
    1,
    class extends IpcKernel {
      override deliver(peer: number, frame: Uint8Array): boolean {
        super.deliver(peer, Buffer.from(frame));
        return super.deliver(peer, frame);
      }
    },
  ),
  kernel(
    'nobody looks for deadlocks across containers',
    3,
    class extends IpcKernel {
      override chaseDeadlocks(): void {}
    },
  ),
];

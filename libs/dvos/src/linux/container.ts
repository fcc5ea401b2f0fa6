import {
  type ContainerMethod,
  ContainerMethods,
  type ContainerSpec,
  DrvsError,
  type RpcContext,
} from '@drvs/contracts';
import {
  type ContainerOptions,
  type ContainerStatus,
  callContainer,
  type DvosContainer,
} from '../driver/container.js';
import type { DrvmMethod } from '../driver/methods.js';
import { commonStatus, type LifecycleState } from '../driver/status.js';

/** The supervisor of a `linux` DRVM on one node. */
export class LinuxContainer implements DvosContainer {
  #spec: ContainerSpec;
  #state: LifecycleState = 'starting';

  constructor(private readonly options: ContainerOptions) {
    this.#spec = options.spec;
  }

  async start(): Promise<void> {
    const { transport } = this.options;
    transport.events = { ipc: () => true, peerUp() {}, peerLost() {}, control() {} };
    transport.setPeers(this.#spec.peers);
    await transport.start();
    this.#state = 'running';
  }

  status(): ContainerStatus {
    return ContainerMethods['container.status'].result.parse({
      ...commonStatus(this.options, this.#spec, this.#state, { blocking: [], other: [] }),
      processes: 0,
      guestMemoryBytes: 0,
      home: { index: this.#spec.home, epoch: this.#spec.homeEpoch ?? 0 },
    });
  }

  async update(spec: ContainerSpec): Promise<void> {
    if (spec.generation < this.#spec.generation) return;
    this.#spec = spec;
    this.options.transport.setPeers(spec.peers);
  }

  async stop(): Promise<void> {
    this.#state = 'stopping';
    await this.options.transport.close();
  }

  async request(method: DrvmMethod): Promise<never> {
    throw new DrvsError('Internal', `the linux driver does not implement ${method}`);
  }

  call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    return callContainer(this, method, params, context);
  }
}

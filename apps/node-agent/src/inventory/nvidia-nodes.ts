/** NVIDIA's driver creates no device nodes. Its tools do when root first runs them, and after a boot nobody may have. */
import { execute } from '@drvs/dvos/host';
import { findGpus } from './cdi.js';

const CONTROL_NODES = ['system', 'create-device-nodes', '--control-devices'];

export class NvidiaNodes {
  #hasTried = false;

  constructor(
    private readonly cdiFolders: readonly string[] | undefined,
    private readonly warn: (error: unknown) => void,
  ) {}

  /** Tries once, and not for nodes that have vanished: an administrator may have unloaded the driver to upgrade it. */
  async createMissing(): Promise<void> {
    if (this.#hasTried) return;
    const { gpus, lacksNvidiaNodes } = findGpus(this.cdiFolders);
    this.#hasTried = lacksNvidiaNodes === true || gpus.length > 0;
    if (!lacksNvidiaNodes) return;
    await execute('nvidia-smi', ['-L']).catch(this.warn);
    await execute('nvidia-ctk', [...CONTROL_NODES, '--load-kernel-modules'])
      // A driver for computing only may lack the module for displays.
      .catch(() => execute('nvidia-ctk', CONTROL_NODES))
      .catch(this.warn);
  }
}

import { CheckpointServices, DrvsError, LinuxServices, type RpcCallOptions } from '@drvs/contracts';
import type { z } from 'zod';
import type { CallAgent } from '../../driver/container.js';

const SERVICES = { ...LinuxServices, ...CheckpointServices };

/** A request to this node's agent. It waits for an agent that is restarting. */
export type Agent = <S extends keyof typeof SERVICES>(
  service: S,
  params: z.input<(typeof SERVICES)[S]['params']>,
  options?: RpcCallOptions,
) => Promise<z.output<(typeof SERVICES)[S]['result']>>;

export const typedAgent =
  (call: CallAgent | undefined): Agent =>
  async (service, params, options) => {
    if (call === undefined) throw new DrvsError('Internal', 'a linux container needs an agent');
    const { result } = await call(service, params, options);
    return SERVICES[service].result.parse(result) as never;
  };

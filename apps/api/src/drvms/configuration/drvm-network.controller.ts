import { DrvmNetworkView } from '@drvs/contracts';
import { Get, Param, Patch } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { DrvmNetwork, DrvmNetworkChange } from './drvm-network.service.js';

@RestController('api/v1/drvms/:drvm/network', 'drvms')
export class DrvmNetworkController {
  constructor(private readonly network: DrvmNetwork) {}

  @Get()
  @Endpoint({ summary: "Show a DRVM's outbound access and published ports", response: DrvmNetworkView })
  show(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<DrvmNetworkView> {
    return this.network.show(actor, reference);
  }

  @Patch()
  @Endpoint({
    summary: "Change a DRVM's outbound access and published ports while it runs; supra-administrators only",
    description:
      'Each list that is given replaces the current one. `internet` means every public address except those ' +
      'of the cluster; private ranges must be listed explicitly.',
    response: DrvmNetworkView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(DrvmNetworkChange) change: DrvmNetworkChange,
    @IfMatch() generation: number | null,
  ): Promise<DrvmNetworkView> {
    return this.network.change(actor, reference, change, generation);
  }
}

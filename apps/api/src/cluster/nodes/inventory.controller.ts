import { NodeInventoryView, NodeRulesView } from '@drvs/contracts';
import { Get, Param, Patch, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { InventoryService } from './inventory.service.js';
import { CordonRequest, InventoryChange, TaintChange, TraitChange } from './inventory-request.js';

@RestController('api/v1/nodes', 'nodes')
export class InventoryController {
  constructor(private readonly inventory: InventoryService) {}

  @Get(':node/inventory')
  @Endpoint({
    summary: "Show a node's inventory by class: total, reserved, allocation ratio and step",
    response: NodeInventoryView,
  })
  show(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodeInventoryView> {
    return this.inventory.show(actor, reference);
  }

  @Patch(':node/inventory')
  @Endpoint({
    summary: 'Set the reserved amount, allocation ratio and step of resource classes',
    response: NodeInventoryView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  set(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(InventoryChange) change: InventoryChange,
    @IfMatch() generation: number | null,
  ): Promise<NodeInventoryView> {
    return this.inventory.set(actor, reference, change, generation);
  }

  @Get(':node/rules')
  @Endpoint({
    summary: "Show a node's traits, taints, rack, site, burn-in check and health check",
    response: NodeRulesView,
  })
  rules(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodeRulesView> {
    return this.inventory.rules(actor, reference);
  }

  @Patch(':node/traits')
  @Endpoint({
    summary: "Add and remove a node's manual traits; rack=… and site=… set its location",
    response: NodeRulesView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  traits(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(TraitChange) change: z.infer<typeof TraitChange>,
    @IfMatch() generation: number | null,
  ): Promise<NodeRulesView> {
    return this.inventory.setTraits(actor, reference, change, generation);
  }

  @Patch(':node/taints')
  @Endpoint({
    summary: 'Add and remove taints, key=value:NoSchedule',
    response: NodeRulesView,
    idempotent: true,
  })
  taints(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(TaintChange) change: z.infer<typeof TaintChange>,
    @IfMatch() generation: number | null,
  ): Promise<NodeRulesView> {
    return this.inventory.setTaints(actor, reference, change, generation);
  }

  @Post(':node/cordon')
  @Endpoint({
    summary: 'Cordon a node: it gets no new slices and keeps those it has',
    response: NodeRulesView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  cordon(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(CordonRequest) { reason }: CordonRequest,
  ): Promise<NodeRulesView> {
    return this.inventory.cordon(actor, reference, reason);
  }

  @Post(':node/uncordon')
  @Endpoint({
    summary: 'Uncordon a node',
    response: NodeRulesView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  uncordon(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodeRulesView> {
    return this.inventory.uncordon(actor, reference);
  }

  @Post(':node/accept')
  @Endpoint({
    summary: 'Accept a node whose burn-in check failed or did not run',
    response: NodeRulesView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  accept(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<NodeRulesView> {
    return this.inventory.accept(actor, reference, generation);
  }

  @Post(':node/check')
  @Endpoint({
    summary: "Run a node's burn-in check and health check now; it gets no new slices meanwhile",
    description: 'The rules of the node have both results once its probation is no longer pending.',
    response: NodeRulesView,
    status: 202,
    idempotent: true,
  })
  check(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<NodeRulesView> {
    return this.inventory.recheck(actor, reference, generation);
  }
}

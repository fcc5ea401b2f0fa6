import { EnrolmentTokenView, NeighboursView, NodeDetailView, NodeView, type Page } from '@drvs/contracts';
import { Delete, Get, Header, Param, Patch, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { NodeRemoval } from './lost-node.js';
import { NeighboursService } from './neighbours.service.js';
import { EnrolmentRequest, NodeChange, NodesService } from './nodes.service.js';

@RestController('api/v1/nodes', 'nodes')
export class NodesController {
  constructor(
    private readonly nodes: NodesService,
    private readonly neighbours: NeighboursService,
  ) {}

  @Get()
  @Endpoint({
    summary: 'List nodes; a tenant sees those that hold its DRVMs, and only its own share of them',
    response: pageResponse(NodeView),
  })
  list(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<NodeView>> {
    return this.nodes.list(actor, page);
  }

  @Post('enroll-tokens')
  @Header('cache-control', 'no-store')
  @Endpoint({
    summary: 'Create an enrolment token for one agent; it is shown only once',
    response: EnrolmentTokenView,
    status: 201,
    idempotent: true,
  })
  enrol(
    @CurrentActor() actor: Actor,
    @ParsedBody(EnrolmentRequest) request: z.infer<typeof EnrolmentRequest>,
  ): Promise<{ token: string; expiresAt: string }> {
    return this.nodes.createEnrolmentToken(actor, request);
  }

  @Get(':node')
  @Endpoint({ summary: 'Show a node, by name or id', response: NodeDetailView })
  show(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodeDetailView> {
    return this.nodes.show(actor, reference);
  }

  @Get(':node/neighbours')
  @Endpoint({
    summary:
      "Show a node's gossip state, which does not depend on the API: reachability, round-trip times and loads",
    response: NeighboursView,
  })
  seen(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NeighboursView> {
    return this.neighbours.of(actor, reference);
  }

  @Patch(':node')
  @Endpoint({ summary: 'Set labels (null removes one)', response: NodeDetailView, idempotent: true })
  change(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(NodeChange) change: z.infer<typeof NodeChange>,
    @IfMatch() generation: number | null,
  ): Promise<NodeDetailView> {
    return this.nodes.change(actor, reference, change, generation);
  }

  @Delete(':node')
  @Endpoint({
    summary: 'Remove a node permanently: an empty one, or a lost one with force',
    status: 204,
    problems: ['StateConflict'],
    idempotent: true,
  })
  remove(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedQuery(NodeRemoval) { force, confirm }: z.infer<typeof NodeRemoval>,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.nodes.remove(actor, reference, generation, {
      force: force === 'true',
      confirm: confirm ?? null,
    });
  }
}

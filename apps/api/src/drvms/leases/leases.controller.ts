import { LeaseView } from '@drvs/contracts';
import { Delete, Get, Param, Post, Put } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { LeaseExtension, LeaseTerms } from '../placement/lease-request.js';
import { LeasesService } from './leases.service.js';

@RestController('api/v1/drvms/:drvm/lease', 'drvms')
export class LeasesController {
  constructor(private readonly leases: LeasesService) {}

  @Get()
  @Endpoint({ summary: "Show a DRVM's lease", response: LeaseView })
  show(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<LeaseView> {
    return this.leases.show(actor, reference);
  }

  @Put()
  @Endpoint({
    summary: "Set or change a DRVM's lease; terms that are left out stay",
    response: LeaseView,
    idempotent: true,
  })
  set(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(LeaseTerms) terms: LeaseTerms,
    @IfMatch() generation: number | null,
  ): Promise<LeaseView> {
    return this.leases.set(actor, reference, terms, generation);
  }

  @Post('extend')
  @Endpoint({
    summary: "Extend a DRVM's lease",
    response: LeaseView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  extend(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(LeaseExtension) extension: z.infer<typeof LeaseExtension>,
    @IfMatch() generation: number | null,
  ): Promise<LeaseView> {
    return this.leases.extend(actor, reference, extension, generation);
  }

  @Delete()
  @Endpoint({ summary: "Remove a DRVM's lease, so that it does not expire", status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.leases.remove(actor, reference, generation);
  }
}

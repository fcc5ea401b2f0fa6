import { type ContainerLoad, type DrvmLimitsView, Tuning } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { findDrvm } from '../model/drvm-view.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { specifiedDrvm, tuningOf } from '../specs/container-spec.js';
import { SpecPush } from '../specs/spec-push.js';

/** A node that takes longer is shown without a load. */
const LOAD_TIMEOUT_MS = 3_000;

/** What is left out stays; null is the default. */
export const DrvmLimitsChange = z.strictObject(Tuning.shape).partial();
export type DrvmLimitsChange = z.infer<typeof DrvmLimitsChange>;

/** CPU weight, pinning and disk rate. They settle matters between neighbours, so a supra-administrator sets them. */
@Injectable()
export class DrvmLimits {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
    private readonly links: AgentLinks,
  ) {}

  async show(actor: Actor, reference: string): Promise<DrvmLimitsView> {
    requirePermission(actor, 'drvm:read');
    const { id } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    return this.#view(id);
  }

  async change(
    actor: Actor,
    reference: string,
    change: DrvmLimitsChange,
    generation: number | null,
  ): Promise<DrvmLimitsView> {
    requirePermission(actor, 'node:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    const { cpus, ...amounts } = change;
    const pinnedCpus = cpus === undefined ? undefined : [...new Set(cpus)].sort((a, b) => a - b);
    const { slices } = await this.database.system(async (tx) => {
      const drvm = await drvmRepository.setLimits(tx, id, { ...amounts, pinnedCpus });
      requireGeneration(`the DRVM ${name}`, generation, drvm.generation - 1);
      await this.audit.append(tx, actor, 'drvm.limits', `drvm/${name}`, tenantId, change);
      return drvm;
    });
    await this.specs.pushAll(slices);
    return this.#view(id);
  }

  async #view(id: string): Promise<DrvmLimitsView> {
    const drvm = await specifiedDrvm(this.database.unrestricted, id);
    const slices = await Promise.all(
      drvm.slices.map(async ({ node, nodeId }) => ({ node: node.name, load: await this.#load(id, nodeId) })),
    );
    return { drvm: drvm.name, generation: drvm.generation, ...tuningOf(drvm), slices };
  }

  async #load(id: string, nodeId: string): Promise<ContainerLoad | null> {
    const containers = this.links.call({ id: nodeId }, 'drvm.list', {}, { timeoutMs: LOAD_TIMEOUT_MS });
    return (await containers.catch(fallback(null)))?.find(({ drvmId }) => drvmId === id)?.load ?? null;
  }
}

import { type CandidatesView, type CandidateView, DrvsError, ExplanationView, msg } from '@drvs/contracts';
import {
  type CandidateSet,
  listCandidates,
  MAX_CANDIDATES,
  type PlacementRefusal,
  type PlacementRequest,
} from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Tenant } from '../../gen/client.js';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { requireDeviceQuota } from '../../identity/tenants/device-quota.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { findTenant, quotaOf, usedBy } from '../../identity/tenants/tenants.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database, toJson } from '../../platform/database/database.js';
import { isId } from '../../platform/http/reference.js';
import { toAmounts } from '../../platform/resources/amounts.js';
import { SiteService } from '../../platform/settings/site.service.js';
import { offerOf } from './candidate-store.js';
import { clusterSnapshot } from './cluster-snapshot.js';
import { withDefaults } from './drvm-defaults.js';
import { countByRule, NewDrvm, placementRequestOf, type SettledDrvm, tenantAsked } from './drvm-request.js';
import { chargeOf, requireQuotaToStart, withoutLoad } from './on-demand.js';
import { devicesAsked } from './placement-terms.js';
import { resolveAffinities } from './placement-writes.js';

const KEPT_MS = 15 * 60_000;
const MAX_SEED = 4_294_967_295;

/** A DRVM that may never be made: its name does not matter. */
export const HypotheticalDrvm = NewDrvm.omit({
  name: true,
  owner: true,
  dryRun: true,
  candidate: true,
  lease: true,
  whenFull: true,
});
export const CandidateQuery = HypotheticalDrvm.extend({
  /** Decides between equals; without it one is chosen, and shown. */
  seed: z.int().min(0).max(MAX_SEED).optional(),
  limit: z.int().min(1).max(MAX_CANDIDATES).default(5),
});

type Hypothetical = z.infer<typeof HypotheticalDrvm>;

/** Lists ways of holding a DRVM before one is chosen, and explains why there is none. */
@Injectable()
export class CandidatesService {
  constructor(
    private readonly database: Database,
    private readonly site: SiteService,
  ) {}

  async list(
    actor: Actor,
    { seed = Math.floor(Math.random() * (MAX_SEED + 1)), limit, ...input }: z.infer<typeof CandidateQuery>,
  ): Promise<CandidatesView> {
    requirePermission(actor, 'drvm:write');
    const { tenant, request, snapshot } = await this.#prepare(actor, input);
    const found = listCandidates(request, snapshot, { seed, wanted: limit });
    const now = Date.now();
    const expiresAt = new Date(now + KEPT_MS);
    const rows = await this.database.as(actor, async (tx) => {
      await tx.candidate.deleteMany({ where: { expiresAt: { lt: new Date(now) } } });
      return tx.candidate.createManyAndReturn({
        data: found.candidates.map((set) => ({
          tenantId: tenant.id,
          request: toJson(input),
          offer: toJson(set),
          requestedBy: actorLabel(actor),
          expiresAt,
        })),
      });
    });
    return {
      tenant: tenant.name,
      seed,
      snapshot: new Date(now).toISOString(),
      expiresAt: expiresAt.toISOString(),
      candidates: rows.map((row, place) => candidateViewOf(row.id, place + 1, offerOf(row))),
      rules: countByRule(found.rejected).map(([rule, nodes]) => ({ rule, nodes })),
    };
  }

  /** A candidate that was listed, with the request that it was listed for. */
  async show(
    actor: Actor,
    id: string,
  ): Promise<{ candidate: CandidateView; request: Record<string, unknown> }> {
    requirePermission(actor, 'drvm:write');
    const row = isId(id)
      ? await this.database.as(actor, (tx) =>
          tx.candidate.findFirst({ where: { id, expiresAt: { gt: new Date() } } }),
        )
      : null;
    if (!row) {
      throw new DrvsError('NotFound', msg`there is no candidate ${id.slice(0, 64)}, or it has expired`, {
        hint: 'List them again: `drvs drvm candidates`.',
      });
    }
    return {
      candidate: candidateViewOf(row.id, 1, offerOf(row)),
      request: row.request as Record<string, unknown>,
    };
  }

  /** Nothing is changed or kept. */
  async explain(actor: Actor, asked: Hypothetical): Promise<ExplanationView> {
    requirePermission(actor, 'drvm:write');
    const { tenant, request, snapshot, input } = await this.#prepare(actor, asked);
    const overQuota = await this.#overQuota(tenant, request, input);
    const quota = (overQuota?.details?.over ?? []) as ExplanationView['quota'];
    const isNever = quota.some((each) => each.requested > each.quota);
    const base = {
      verdict: overQuota ? (isNever ? ('never' as const) : ('not-now' as const)) : ('now' as const),
      quota: ExplanationView.shape.quota.parse(quota),
      short: [],
      rules: [],
      nearest: null,
      best: null,
    };
    const summary = overQuota ? [overQuota.message] : [];
    try {
      const [set] = listCandidates(request, snapshot, { seed: 0, wanted: 1 }).candidates;
      const { id: _, ...best } = candidateViewOf('', 1, set as CandidateSet);
      return {
        ...base,
        message: summary[0] ?? `it fits now, on ${best.slices.map(({ node }) => node).join(', ')}`,
        hint: overQuota?.hint ?? null,
        best,
      };
    } catch (error) {
      if (!(error instanceof DrvsError) || error.code !== 'InsufficientResources') throw error;
      const refusal = error.details as PlacementRefusal;
      return {
        ...base,
        verdict: isNever || refusal.verdict === 'never' ? 'never' : 'not-now',
        message: [...summary, error.message].join('; '),
        hint: [overQuota?.hint, error.hint].filter((hint) => hint !== undefined).join(' ') || null,
        short: [
          ...refusal.short,
          ...refusal.shortDevices.map(({ type, ...device }) => ({ ...device, class: type })),
        ].map(({ class: name, requested, available }) => ({ class: name, requested, available })),
        rules: refusal.rules,
        nearest: nearestView(refusal),
      };
    }
  }

  async #prepare(actor: Actor, asked: Hypothetical) {
    const input = withDefaults(
      { ...asked, name: 'hypothetical', dryRun: true },
      await this.site.defaultDvos(),
    );
    const tenant = await this.database.as(actor, (tx) => findTenant(tx, tenantAsked(actor, input)));
    await requireAllowedDvos(this.database.unrestricted, actor, tenant, input.dvos);
    const affinities = await resolveAffinities(this.database, actor, input);
    const request = placementRequestOf(input, affinities);
    const types = (request.devices ?? []).map(({ type }) => type);
    const snapshot = await clusterSnapshot(this.database.unrestricted, undefined, types);
    return { tenant, input, request, snapshot: input.onDemand ? snapshot.map(withoutLoad) : snapshot };
  }

  async #overQuota(
    tenant: Tenant,
    { total }: PlacementRequest,
    input: SettledDrvm,
  ): Promise<DrvsError | null> {
    const tx = this.database.unrestricted;
    try {
      if (input.onDemand) requireQuotaToStart(tenant.name, quotaOf(tenant), total);
      requireQuota(tenant.name, quotaOf(tenant), await usedBy(tx, tenant.id), chargeOf(input, total));
      await requireDeviceQuota(tx, tenant.id, devicesAsked(input));
      return null;
    } catch (error) {
      if (error instanceof DrvsError && error.code === 'QuotaExceeded') return error;
      throw error;
    }
  }
}

function candidateViewOf(
  id: string,
  rank: number,
  { slices, scores }: Pick<CandidateSet, 'slices' | 'scores'>,
): CandidateView {
  return {
    id,
    rank,
    slices: slices.map(({ node, index, amounts, devices = [] }) => ({
      node,
      index,
      ...toAmounts(amounts),
      devices: devices.map(({ key, type }) => ({ key, type })),
    })),
    scores,
  };
}

function nearestView({ nearest }: PlacementRefusal): ExplanationView['nearest'] {
  if (nearest === null) return null;
  return {
    ...toAmounts(nearest),
    nodes: nearest.nodes,
    devices: (nearest.devices ?? []).map(({ type, count }) => ({ type, count })),
  };
}

import {
  CONTAINERIZED_TRAIT,
  capabilitiesOf,
  HOST_IMAGE,
  isOlderVersion,
  type ResourceAmounts,
} from '@drvs/contracts';
import type { HostNeeds, PlacementRequest } from '@drvs/policy';
import { z } from 'zod';
import { Toleration, Trait } from '../../cluster/nodes/inventory-request.js';
import type { Node } from '../../gen/client.js';
import { cpuToMilli } from '../../platform/resources/amounts.js';
import { LeaseTerms } from './lease-request.js';

const MAX_WORDS = 32;
const MAX_AFFINITIES = 16;
const MAX_DEVICE_NEEDS = 8;
const MAX_DEVICES_OF_A_NEED = 64;
const MAX_AMOUNT = 1_000_000_000;

/** What a request says of where its slices may be, beside how much they are. */
export const PLACEMENT_TERMS = {
  /** Up to this it may borrow what is idle; a class that is left out has no more than it is guaranteed. */
  ceiling: z
    .strictObject({
      cpu: z.number().gt(0).max(10_000).optional(),
      memoryMiB: z.int().min(1).max(MAX_AMOUNT).optional(),
      diskGiB: z.int().min(0).max(MAX_AMOUNT).optional(),
      networkMbps: z.int().min(0).max(MAX_AMOUNT).optional(),
    })
    .optional(),
  /** Traits that each of its nodes has, and that none has. */
  require: z.array(Trait).max(MAX_WORDS).optional(),
  forbid: z.array(Trait).max(MAX_WORDS).optional(),
  /** Taints that it puts up with: key, key=value, or *. */
  tolerate: z.array(Toleration).max(MAX_WORDS).optional(),
  /** No two of its slices in one of these. */
  spreadOver: z.enum(['node', 'rack', 'site']).optional(),
  /** DRVMs: only where all of these are, and nowhere where one of those is. */
  affinity: z.array(z.string().max(200)).max(MAX_AFFINITIES).optional(),
  antiAffinity: z.array(z.string().max(200)).max(MAX_AFFINITIES).optional(),
  devices: z
    .array(
      z.strictObject({
        type: z.string().regex(/^[a-z][a-z0-9-]{0,39}$/),
        count: z.int().min(1).max(MAX_DEVICES_OF_A_NEED).default(1),
        traits: z.array(z.string().max(130)).max(MAX_WORDS).default([]),
      }),
    )
    .max(MAX_DEVICE_NEEDS)
    .optional(),
  /** One of the candidates that were listed, by its id. */
  candidate: z.uuid().optional(),
  /** When it does not fit now: be refused, or wait in the queue. */
  whenFull: z.enum(['refuse', 'wait']).optional(),
  lease: LeaseTerms.optional(),
} as const;

const Terms = z.object(PLACEMENT_TERMS);
export type PlacementTerms = z.infer<typeof Terms>;

/** DRVMs that a request is bound to, by id. */
export interface Affinities {
  together: string[];
  apart: string[];
}
export const NO_AFFINITIES: Affinities = { together: [], apart: [] };

export function placementRules(
  terms: PlacementTerms,
  total: ResourceAmounts,
  { together, apart }: Affinities,
): Partial<PlacementRequest> {
  const { ceiling, require, forbid, tolerate, spreadOver, devices } = terms;
  return {
    ...(ceiling && {
      ceiling: {
        cpuMilli: ceiling.cpu === undefined ? total.cpuMilli : cpuToMilli(ceiling.cpu),
        memoryMiB: ceiling.memoryMiB ?? total.memoryMiB,
        diskGiB: ceiling.diskGiB ?? total.diskGiB,
        networkMbps: ceiling.networkMbps ?? total.networkMbps,
      },
    }),
    require,
    forbid,
    tolerate,
    spreadOver,
    devices,
    togetherWith: together,
    apartFrom: apart,
  };
}

/** How many devices of each type are asked for. */
export function devicesAsked(
  { devices = [] }: PlacementTerms,
  earlier: Record<string, number> = {},
): Record<string, number> {
  const asked = { ...earlier };
  for (const { type, count } of devices) asked[type] = (asked[type] ?? 0) + count;
  return asked;
}

/** The terms of a DRVM's stored request that restrict its nodes by their traits and taints. */
const NodeTerms = z.object({
  require: z.array(z.string()).catch([]).default([]),
  forbid: z.array(z.string()).catch([]).default([]),
  tolerate: z.array(z.string()).catch([]).default([]),
});
export type NodeTerms = z.infer<typeof NodeTerms>;

/** What a kind needs of its nodes; undefined if any node will do. */
export function hostNeedsOf(dvos: string, image: unknown = HOST_IMAGE): HostNeeds | undefined {
  const { nativePrograms, pooledFiles, guests } = capabilitiesOf(dvos);
  if (!nativePrograms && !pooledFiles) return undefined;
  return {
    traits: nativePrograms ? [`dvos:${dvos}`] : [],
    alike: [...(nativePrograms ? ['arch='] : []), ...(pooledFiles ? ['pool:'] : [])],
    ...(nativePrograms && !guests && image === HOST_IMAGE && { allOrNone: [CONTAINERIZED_TRAIT] }),
    isPooled: pooledFiles,
  };
}

const StoredHost = z.object({ nodeGroup: z.array(z.string()).catch([]), image: z.unknown().optional() });

/**
 * The same for an existing DRVM, whose stored request has the architecture and pool that it was created on.
 * @param own its nodes, which decide whether it is containerized. Agents before 0.6 do not report that.
 */
export function hostOf(
  { dvos, request }: { dvos: string; request: unknown },
  own: readonly Pick<Node, 'foundTraits' | 'agentVersion'>[],
): HostNeeds | undefined {
  const { nodeGroup = [], image } = StoredHost.safeParse(request).data ?? {};
  const needs = hostNeedsOf(dvos, image ?? undefined);
  if (needs?.allOrNone === undefined) return needs && { ...needs, chosen: nodeGroup };
  const chosen = nodeGroup.filter((trait) => trait !== CONTAINERIZED_TRAIT);
  const reporting = own.filter(({ agentVersion }) => !isOlderVersion(agentVersion, '0.6.0'));
  const kinds = new Set(reporting.map(({ foundTraits }) => foundTraits.includes(CONTAINERIZED_TRAIT)));
  // An earlier release may have mixed them already.
  if (kinds.size !== 1) return { ...needs, allOrNone: [], chosen };
  return { ...needs, chosen: kinds.has(true) ? [...chosen, CONTAINERIZED_TRAIT] : chosen };
}

export function nodeTermsOf(request: unknown): NodeTerms {
  return NodeTerms.safeParse(request).data ?? { require: [], forbid: [], tolerate: [] };
}

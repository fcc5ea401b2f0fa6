import { z } from 'zod';
import { CordonView } from '../node-health.js';
import { NodeKind } from '../node-kinds.js';
import { Device, NetworkInterface, NodeInventory } from '../resources.js';
import { AllocationView } from './allocations.js';
import { Amounts, LocalizableView, Timestamp } from './common.js';
import { FAILURE_PHASES, PROBATIONS } from './enumerations.js';

export const NodeView = z.object({
  name: z.string(),
  id: z.string(),
  state: z.enum(['up', 'down', 'draining', 'drained', 'off']),
  capacity: Amounts.describe('What the node offers'),
  reserved: Amounts.describe('Allocated to DRVMs or reserved for the host; the rest of the capacity is free'),
  allocated: Amounts.describe('Allocated to DRVMs'),
  used: Amounts.describe('Measured use'),
  exclusiveTo: z.string().nullable(),
  probation: z.enum(PROBATIONS).describe('The node gets new slices only when this is passed or accepted'),
  cordon: CordonView.optional().describe('Present while the node is cordoned with a reason'),
  taints: z.array(z.string()),
  rack: z.string().nullable(),
  site: z.string().nullable(),
  labels: z.record(z.string(), z.string()),
  lastSeenAt: Timestamp.nullable(),
  agentVersion: z.string(),
  containerVersions: z
    .array(z.string())
    .describe("The versions of its running containers that differ from the agent's"),
  generation: z.int(),
});
export type NodeView = z.infer<typeof NodeView>;

export const NodeDetailView = NodeView.extend({
  host: Amounts,
  interfaces: z.array(NetworkInterface),
  devices: z.array(Device),
  traits: z.array(z.string()),
  kinds: z.array(NodeKind).optional().describe('Empty for a tenant'),
  enforcement: NodeInventory.shape.enforcement,
  allocations: z.array(AllocationView),
  ports: z.array(z.object({ port: z.int(), drvm: z.string() })).describe('Published ports, open or closed'),
});
export type NodeDetailView = z.infer<typeof NodeDetailView>;

export const EnrolmentTokenView = z.object({
  token: z.string().describe('Lets one agent join; shown only once'),
  expiresAt: Timestamp,
});
export type EnrolmentTokenView = z.infer<typeof EnrolmentTokenView>;

/** What one node's agent knows of another from gossip. */
export const SightView = z.object({
  node: z.string(),
  state: z.enum(['alive', 'suspect', 'dead']),
  heardAt: Timestamp.nullable().describe('When it last responded; null if it never has'),
  roundTripMs: z.number().nullable(),
});
export type SightView = z.infer<typeof SightView>;

export const NeighboursView = z.object({
  node: z.string(),
  consensus: z
    .object({ leader: z.string(), voters: z.array(z.string()) })
    .optional()
    .describe("The agents' Raft group; absent while no leader reports"),
  seenBy: z.array(SightView).describe('What other nodes know of this one from gossip'),
  sees: z
    .array(
      SightView.extend({
        load: z.object({ cpu: z.number(), memoryMiB: z.number(), at: Timestamp }).nullable(),
      }),
    )
    .describe('What this node knows of others; in a large cluster, of a subset'),
});
export type NeighboursView = z.infer<typeof NeighboursView>;

export const NodeFailureView = z
  .object({
    node: z.string(),
    phase: z.enum(FAILURE_PHASES),
    since: Timestamp,
    deadline: Timestamp.nullable(),
    reason: z.string(),
    reasonText: LocalizableView.optional().describe('The reason, for translation'),
    evidence: z
      .array(
        z.object({
          at: Timestamp,
          by: z.string(),
          says: z.string(),
          saysText: LocalizableView.optional().describe('What it says, for translation'),
        }),
      )
      .describe('Evidence of the failure, oldest first'),
    returns: z.array(Timestamp).describe('When the node came back, within the flap detection window'),
    heldUntil: Timestamp.nullable(),
    operation: z.string().nullable(),
  })
  .describe('The state of a node that stopped responding, and of its recovery');
export type NodeFailureView = z.infer<typeof NodeFailureView>;

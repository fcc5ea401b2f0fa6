import { z } from 'zod';
import { NodeCheckItem } from '../node-check.js';
import { HealthView } from '../node-health.js';
import { RESOURCE_CLASSES } from '../resources.js';
import { Timestamp } from './common.js';
import { PROBATIONS } from './enumerations.js';

export const InventoryView = z
  .object({
    class: z.enum(RESOURCE_CLASSES),
    total: z.int().describe('As detected by the agent'),
    reserved: z.int().describe('Reserved for the host'),
    ratio: z.number().describe('The capacity is (total - reserved) x ratio, rounded down'),
    step: z.int().describe('Allocations are multiples of this'),
    capacity: z.int(),
    given: z.int(),
    free: z.int().describe('0 when more than the capacity is allocated'),
    generation: z.int(),
  })
  .describe('What a node offers of one resource class, in thousandths of a vCPU, MiB, GiB or Mbit/s');
export type InventoryView = z.infer<typeof InventoryView>;

export const NodeInventoryView = z.object({
  node: z.string(),
  nodeId: z.string(),
  classes: z.array(InventoryView),
  generation: z.int().describe("The sum of the classes' generations; also the ETag"),
});
export type NodeInventoryView = z.infer<typeof NodeInventoryView>;

export const NodeRulesView = z.object({
  node: z.string(),
  nodeId: z.string(),
  found: z.array(z.string()).describe('Traits detected by the agent'),
  set: z.array(z.string()).describe('Traits set by an administrator'),
  taints: z.array(z.string()),
  rack: z.string().nullable(),
  site: z.string().nullable(),
  probation: z.enum(PROBATIONS),
  check: z
    .object({ at: Timestamp, items: z.array(NodeCheckItem) })
    .nullable()
    .describe('The last burn-in check; null if there was none'),
  health: HealthView.optional().describe('The last health check. A department does not see it'),
  generation: z.int(),
});
export type NodeRulesView = z.infer<typeof NodeRulesView>;

export const DeviceView = z
  .object({
    id: z.string(),
    node: z.string(),
    nodeId: z.string(),
    key: z.string().describe('Stable within the node'),
    type: z.string(),
    name: z.string(),
    path: z.string().nullable(),
    sizeBytes: z.number().nullable(),
    traits: z.array(z.string()),
    total: z.int(),
    reserved: z.int().describe('Equal to total when the device is out of service'),
    present: z.boolean().describe('False when the agent no longer detects it'),
    drvm: z.string().nullable().describe('The DRVM that it is attached to'),
    drvmId: z.string().nullable(),
    tenant: z.string().nullable(),
    generation: z.int(),
  })
  .describe('A device, as a resource provider with one unit');
export type DeviceView = z.infer<typeof DeviceView>;

export const DeviceMoveView = z
  .object({
    device: DeviceView.describe('The target disk'),
    copiedBytes: z.number(),
    sizeBytes: z.number(),
    isDone: z
      .boolean()
      .describe('The DRVM uses the new disk and the old one is free; until then, repeat the request'),
  })
  .describe("The progress of copying a DRVM's disk to another disk");
export type DeviceMoveView = z.infer<typeof DeviceMoveView>;

const Rack = z.object({
  rack: z.string().nullable().describe('Null for nodes without a rack'),
  nodes: z.array(
    z.object({ name: z.string(), id: z.string(), state: z.string(), taints: z.array(z.string()) }),
  ),
});

export const TopologyView = z.object({
  sites: z.array(
    z.object({ site: z.string().nullable().describe('Null for nodes without a site'), racks: z.array(Rack) }),
  ),
});
export type TopologyView = z.infer<typeof TopologyView>;

import {
  AllocationView,
  Device,
  DrvmView,
  LocalizableView,
  NeighboursView,
  NetworkInterface,
  NodeDetailView,
  NodeView,
} from '@drvs/contracts';
import { Field, InputType } from '@nestjs/graphql';
import { z } from 'zod';
import { connectionOf } from '../../platform/graphql/connections.js';
import { objectType } from '../../platform/graphql/derived-types.js';

export const Slice = objectType(
  'Slice',
  AllocationView.omit({ networkMbps: true })
    .extend({
      ...DrvmView.shape.nodes.element.shape,
      nodeId: z.string(),
      usedCpu: z.number(),
      usedMemoryMiB: z.int(),
      processes: z.int(),
    })
    .describe('What a DRVM holds on one node, and its container there'),
);
export type Slice = InstanceType<typeof Slice>;

export const Node = objectType(
  'Node',
  NodeView.omit({ probation: true, taints: true, rack: true, site: true })
    .extend({
      state: z
        .enum([...NodeView.shape.state.options, 'unknown'])
        .describe('unknown only in a map of the past'),
      labels: z.array(z.object({ key: z.string(), value: z.string() })),
      isolation: z.string().describe('How the node enforces the limits of containers'),
      isolationTexts: z
        .array(LocalizableView)
        .describe('The same and the notes about the node, for translation'),
      slices: z.array(Slice.schema),
      interfaces: z.array(NetworkInterface),
      devices: z.array(Device),
      kinds: NodeDetailView.shape.kinds,
      ports: NodeDetailView.shape.ports.optional(),
    })
    .describe('A node; a tenant sees only its own share of it'),
  {
    labels: 'Label',
    cordon: 'NodeCordon',
    interfaces: 'NetworkInterface',
    devices: 'Device',
    kinds: 'NodeKind',
    ports: 'NodePort',
  },
);
export type Node = InstanceType<typeof Node>;

export const Neighbours = objectType('Neighbours', NeighboursView, {
  consensus: 'AgentConsensus',
  seenBy: 'Neighbour',
  sees: 'SeenNeighbour',
  load: 'NeighbourLoad',
});
export type Neighbours = InstanceType<typeof Neighbours>;

export const NodeConnection = connectionOf(Node);

@InputType()
export class LabelInput {
  @Field() key!: string;
  @Field(() => String, { nullable: true, description: 'Null removes the label' }) value?: string | null;
}

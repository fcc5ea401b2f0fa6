import type { QueueNode } from '@drvs/contracts';

/** The nodes whose kind of CPU no other node of the DRVM has. A drain may find no target for the tasks that start there. */
export function nodesWithLoneCpu(nodes: readonly QueueNode[] = []): Set<string> {
  const groups = Map.groupBy(nodes, ({ cpuGroup }) => cpuGroup);
  return new Set([...groups].flatMap(([group, same]) => (group && same.length === 1 ? same[0]!.name : [])));
}

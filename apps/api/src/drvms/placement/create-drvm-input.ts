import { withoutNulls } from '../../platform/graphql/arguments.js';
import { NewDrvm } from './drvm-request.js';
import type { CreateDrvmInput } from './placement.types.js';

/** GraphQL's input as REST's body. */
export function newDrvm(input: object): NewDrvm {
  return NewDrvm.parse(requestParts(input));
}

/** Without what was left out, also inside, and with the nodes as REST takes them. */
export function requestParts(input: object): Record<string, unknown> {
  const { nodeCount, nodeNames, ...rest } = input as Partial<InstanceType<typeof CreateDrvmInput>>;
  return withoutNulls({ ...rest, nodes: nodeNames ?? nodeCount });
}

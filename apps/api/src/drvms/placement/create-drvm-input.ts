import { withoutNullFields } from '../../platform/graphql/arguments.js';
import { NewDrvm } from './drvm-request.js';
import type { CreateDrvmInput } from './placement.types.js';

/** GraphQL's input as REST's body. */
export function newDrvm(input: CreateDrvmInput): NewDrvm {
  return NewDrvm.parse(requestParts(input));
}

/** Without what was left out, also inside, and with the nodes as REST takes them. */
export function requestParts(input: object): Record<string, unknown> {
  const { nodeCount, nodeNames, ...rest } = input as Partial<CreateDrvmInput>;
  return withoutNullFields({ ...rest, nodes: nodeNames ?? nodeCount }) as Record<string, unknown>;
}

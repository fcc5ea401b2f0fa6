import { OperationLogPage, OperationView } from '@drvs/contracts';
import { connectionOf } from '../platform/graphql/connections.js';
import { jsonText, objectType } from '../platform/graphql/derived-types.js';

export const Operation = objectType('Operation', OperationView.extend({ result: jsonText().nullable() }), {
  steps: 'OperationStep',
  error: 'OperationError',
  lostProcesses: 'LostProcess',
});
export type Operation = InstanceType<typeof Operation>;

export const OperationLog = objectType(
  'OperationLog',
  OperationLogPage.omit({ items: true }).extend({ lines: OperationLogPage.shape.items }),
  { lines: 'OperationLogLine' },
);
export type OperationLog = InstanceType<typeof OperationLog>;

export const OperationConnection = connectionOf(Operation);

export function operationObject({ result, ...view }: OperationView): Operation {
  return { ...view, result: result === null || result === undefined ? null : JSON.stringify(result) };
}

import { OperationLogPage, OperationView } from '@drvs/contracts';
import { connectionOf } from '../platform/graphql/connections.js';
import { objectType } from '../platform/graphql/derived-types.js';

export const Operation = objectType('Operation', OperationView.omit({ result: true }), {
  steps: 'OperationStep',
  error: 'OperationError',
  lostProcesses: 'LostProcess',
});
export type Operation = OperationView;

export const OperationLog = objectType(
  'OperationLog',
  OperationLogPage.omit({ items: true }).extend({ lines: OperationLogPage.shape.items }),
  { lines: 'OperationLogLine' },
);
export type OperationLog = InstanceType<typeof OperationLog>;

export const OperationConnection = connectionOf(Operation);

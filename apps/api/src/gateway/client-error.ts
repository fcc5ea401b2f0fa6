import { DrvsError } from '@drvs/contracts';
import { Logger } from '@nestjs/common';
import { toPublicError } from '../platform/http/problem.filter.js';

const logger = new Logger('Interactive');

/** What an SSH client or an application's browser is shown. A client that disconnects is no internal error. */
export function toClientError(thrown: unknown): DrvsError {
  if (thrown instanceof Error && thrown.name === 'AbortError')
    return new DrvsError('StateConflict', 'the connection was closed');
  return toPublicError(thrown, (message, cause) => logger.error(message, cause));
}

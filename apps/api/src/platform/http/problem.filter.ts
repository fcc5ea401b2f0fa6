import { randomUUID } from 'node:crypto';
import { DrvsError, ERROR_CODES, type ErrorCode, msg, type Problem } from '@drvs/contracts';
import { InputError } from '@drvs/input';
import { type ArgumentsHost, Catch, type ExceptionFilter, HttpException, Logger } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { ZodError } from 'zod';
import {
  FOREIGN_KEY_VIOLATION,
  isDatabaseAway,
  sqlState,
  UNIQUE_VIOLATION,
  violates,
} from '../database/sql-state.js';
import { issueText } from './issue-text.js';

/** SQLSTATEs of a number or time out of range, and of a character that PostgreSQL rejects. */
const UNSTORABLE_VALUE: ReadonlySet<string> = new Set(['22003', '22008', '22009', '22021', '22P05']);

/** Any thrown value as a DrvsError, with the code that its cause calls for. */
export function toDrvsError(thrown: unknown): DrvsError {
  if (thrown instanceof DrvsError) return thrown;
  if (thrown instanceof ZodError) return fromZod(thrown);
  if (thrown instanceof HttpException) return fromStatus(thrown.getStatus(), thrown.message, thrown);
  if (thrown instanceof InputError) {
    const code = thrown.fault === 'FileTooLarge' ? 'PayloadTooLarge' : 'InvalidInput';
    return new DrvsError(code, thrown.texts.message, { hint: thrown.texts.hint, cause: thrown });
  }
  if (violates(thrown, 'operation_one_migration_per_process')) {
    return new DrvsError('MigrationUnderWay', 'this process is already migrating', {
      hint: 'Wait for that migration to end (`drvs op list`), or cancel it.',
      cause: thrown,
    });
  }
  if (violates(thrown, 'operation_one_per_drvm')) {
    return new DrvsError('OperationUnderWay', 'another operation on this DRVM is in progress', {
      hint: 'Wait for it to end (`drvs op list`), or cancel it.',
      cause: thrown,
    });
  }
  if (isDatabaseAway(thrown)) {
    return new DrvsError('Timeout', 'the database did not respond in time', {
      hint: 'Try again in a moment; see /readyz. Before you repeat a change, check whether it was made. DRVMs keep running without the database.',
      details: { retryAfterSeconds: 2 },
      cause: thrown,
    });
  }
  const state = sqlState(thrown);
  if (state !== null && UNSTORABLE_VALUE.has(state)) {
    return new DrvsError('InvalidInput', 'a number, time or text is outside what the database can hold', {
      hint: 'Check the values of the request against /api/v1/openapi.json.',
      cause: thrown,
    });
  }
  if (state === UNIQUE_VIOLATION) {
    return new DrvsError('AlreadyExists', 'an object with this name already exists', {
      hint: 'Choose another name.',
      field: 'name',
      cause: thrown,
    });
  }
  if (state === FOREIGN_KEY_VIOLATION) {
    return new DrvsError('StateConflict', 'another object still refers to it', {
      hint: 'Remove what belongs to it first.',
      cause: thrown,
    });
  }
  const status = (thrown as { statusCode?: unknown } | null)?.statusCode;
  if (typeof status === 'number' && status >= 400 && status < 500) {
    return fromStatus(status, (thrown as Error).message, thrown);
  }
  return DrvsError.from(thrown);
}

/** The error that the client gets. An internal one is logged, and replaced by a reference into the log. */
export function toPublicError(thrown: unknown, log: (message: string, cause: string) => void): DrvsError {
  const error = toDrvsError(thrown);
  if (error.code !== 'Internal') return error;
  const reference = randomUUID();
  const cause = error.cause instanceof Error ? error.cause : error;
  log(`internal error ${reference}`, cause.stack ?? cause.message);
  return new DrvsError('Internal', msg`an unexpected internal error (reference ${reference})`, {
    hint: 'Try again; if it persists, look for the reference in the API log and report it.',
  });
}

export function fromZod(error: ZodError): DrvsError {
  const faults = error.issues.map((issue) => {
    const text = issueText(issue);
    return { field: issue.path.join('.'), message: String(text), text };
  });
  const { field = '', text = 'not well formed' } = faults[0] ?? {};
  return new DrvsError('InvalidInput', field ? msg`${field}: ${text}` : text, {
    field: field || undefined,
    hint: 'See /api/v1/openapi.json for what this call takes.',
    details: { faults },
    cause: error,
  });
}

const CODE_OF_STATUS: Record<number, ErrorCode> = {
  401: 'NotAuthenticated',
  403: 'NotAllowed',
  404: 'NotFound',
  413: 'PayloadTooLarge',
  429: 'TooManyRequests',
  503: 'NodeUnreachable',
  504: 'Timeout',
};

function fromStatus(status: number, message: string, cause: unknown): DrvsError {
  return new DrvsError(CODE_OF_STATUS[status] ?? (status < 500 ? 'InvalidInput' : 'Internal'), message, {
    hint:
      status === 400
        ? 'Send a body in the format that this call accepts: see /api/v1/openapi.json.'
        : undefined,
    cause,
  });
}

/** RFC 9457. */
export function toProblem(error: DrvsError): Problem {
  const { status, title } = ERROR_CODES[error.code];
  return {
    type: `urn:drvs:problem:${error.code}`,
    title,
    status,
    code: error.code,
    detail: error.message,
    hint: error.hint,
    field: error.field,
    details: error.details,
    texts: error.toBody().texts,
  };
}

/** Sends every error of REST as application/problem+json. */
@Catch()
export class ProblemFilter implements ExceptionFilter {
  readonly #log = new Logger('Problem');

  catch(thrown: unknown, host: ArgumentsHost): void {
    // GraphQL reports errors in its own way.
    if (host.getType<'http' | 'graphql'>() !== 'http') throw thrown;
    const reply = host.switchToHttp().getResponse<FastifyReply>();
    sendProblem(reply, thrown, (message, cause) => this.#log.error(message, cause));
  }
}

export function sendProblem(
  reply: FastifyReply,
  thrown: unknown,
  log: (message: string, cause: string) => void,
): void {
  const error = toPublicError(thrown, log);
  if (reply.sent || reply.raw.headersSent) {
    reply.raw.destroy();
    return;
  }
  if (error.code === 'NotAuthenticated') reply.header('www-authenticate', 'Bearer realm="drvs"');
  const retryAfter = error.details?.retryAfterSeconds;
  if (typeof retryAfter === 'number') reply.header('retry-after', String(retryAfter));
  void reply
    .status(error.status)
    .header('content-type', 'application/problem+json; charset=utf-8')
    .header('cache-control', 'no-store')
    .send(JSON.stringify(toProblem(error)));
}

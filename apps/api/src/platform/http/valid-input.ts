import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import type { FastifyInstance } from 'fastify';
import { isOwnPath } from './own-paths.js';

/** Several times what any request needs, and far below what overflows a stack. */
const MAX_JSON_DEPTH = 32;
const MAX_FIELD_LENGTH = 200;

/** Checks the path, query and JSON body of every API request before any handler sees it. */
export function validateInput(fastify: FastifyInstance): void {
  fastify.addHook('preValidation', (request, _reply, done) => {
    // By route, not by URL: the router decodes percent escapes. The portal's routes carry streams.
    if (isOwnPath(request.routeOptions.url ?? '')) {
      requireValidInput(request.params);
      requireValidInput(request.query);
      requireValidInput(request.body);
    }
    done();
  });
}

/**
 * Rejects what JSON can express but PostgreSQL, UTF-8 or a C string cannot hold.
 * @throws DrvsError InvalidInput for NUL, an unpaired surrogate or deep nesting
 */
export function requireValidInput(value: unknown, path: (string | number)[] = []): void {
  if (typeof value === 'string') requireValidText(value, path);
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return;
  if (path.length >= MAX_JSON_DEPTH) {
    throw invalid(
      path.slice(0, 1),
      msg`is nested deeper than ${MAX_JSON_DEPTH} levels`,
      'Send a flatter value.',
    );
  }
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    if (typeof key === 'string') requireValidText(key, path);
    path.push(key);
    requireValidInput((value as Record<string, unknown>)[key], path);
    path.pop();
  }
}

/** The same checks for JSON in a WebSocket message or a GraphQL argument. @throws DrvsError InvalidInput */
export function parseJson(text: string, field: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new DrvsError('InvalidInput', msg`the ${field} is not JSON`, {
      field,
      hint: 'Send one JSON value.',
      cause,
    });
  }
  requireValidInput(value, [field]);
  return value;
}

function requireValidText(text: string, path: readonly (string | number)[]): void {
  if (text.includes('\0')) {
    throw invalid(path, msg`contains a NUL character`, 'Remove it. Upload binary data as a file.');
  }
  if (!text.isWellFormed()) {
    throw invalid(
      path,
      msg`contains an unpaired UTF-16 surrogate`,
      'Send valid Unicode. The text may have been cut in the middle of a character.',
    );
  }
}

function invalid(path: readonly (string | number)[], fault: Localizable, hint: string): DrvsError {
  const field = path.join('.').slice(0, MAX_FIELD_LENGTH).toWellFormed() || undefined;
  return new DrvsError('InvalidInput', msg`${field ?? msg`the request`} ${fault}`, { field, hint });
}

import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { parseRequestId, REQUEST_ID_HEADER } from '@drvs/contracts';
import type { FastifyInstance } from 'fastify';
import type { Logger } from 'pino';
import { actorLabel } from '../access/actor.js';
import { READS } from '../access/current-actor.js';
import { enterRequest } from '../access/request-id.js';

/**
 * One line for each request: at `info` for changes and refusals, at `warn` for what failed here, at `debug` for reads. Its id is
 * returned as X-Request-Id, so that a user's report leads to the line. Never the query or the body: they may hold secrets.
 */
export function logAccess(fastify: FastifyInstance, log: Logger): void {
  fastify.addHook('onRequest', (request, reply, done) => {
    reply.header(REQUEST_ID_HEADER, request.id);
    // The portal's server gets it from here, and sends it with its own requests.
    request.headers[REQUEST_ID_HEADER] = request.id;
    enterRequest(request.id, (leave) => {
      reply.raw.once('close', leave);
      done();
    });
  });
  fastify.addHook('onResponse', (request, reply, done) => {
    done();
    const isRoutine = READS.has(request.method) && reply.statusCode < 400;
    const level = reply.statusCode >= 500 ? 'warn' : isRoutine ? 'debug' : 'info';
    if (!log.isLevelEnabled(level)) return;
    log[level](
      {
        requestId: request.id,
        method: request.method,
        path: request.url.split('?', 1)[0],
        status: reply.statusCode,
        ms: Math.round(reply.elapsedTime),
        actor: request.actor ? actorLabel(request.actor) : undefined,
        address: request.ip,
      },
      'request',
    );
  });
}

/** The client's, unless it is malformed. */
export function requestIdOf({ headers }: IncomingMessage): string {
  return parseRequestId(headers[REQUEST_ID_HEADER]) ?? randomUUID();
}

import { mirrorSessionCookie } from './identity/auth/session-cookie.js';
import { validateInput } from './platform/http/valid-input.js';
import 'reflect-metadata';
import cookie from '@fastify/cookie';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import type { FastifyInstance } from 'fastify';
import { AppModule } from './app.module.js';
import { MetricsService } from './monitoring/metrics/metrics.service.js';
import { acceptDeadlines } from './operations/deadline.js';
import type { Config } from './platform/config/config.js';
import { upgradeDatabase } from './platform/database/upgrade-gate.js';
import { logAccess, requestIdOf } from './platform/http/access-log.js';
import { serveBelow } from './platform/http/base-path.js';
import { closeIdleConnections } from './platform/http/close-idle.js';
import { serveCommandLine } from './platform/http/command-line-download.js';
import { sendETags } from './platform/http/etag.js';
import { PinoLogger } from './platform/http/log.js';
import { proxyPortal } from './platform/http/portal-proxy.js';
import { ProblemFilter, sendProblem } from './platform/http/problem.filter.js';
import { sendSecurityHeaders } from './platform/http/security-headers.js';
import { serveOpenApi } from './platform/openapi/document.js';
import { REFERENCE_PATH, serveReference } from './platform/openapi/swagger-ui.js';
import { acceptTls } from './platform/tls/accept-tls.js';
import { ServerCertificates } from './platform/tls/server-certificates.js';
import { readSiteCertificate } from './platform/tls/site-certificate.js';
import { openSecret } from './server/secret/installation-secret.js';

/** JSON bodies; files have a limit and a parser of their own. */
const MAX_JSON_BODY_BYTES = 1024 * 1024;

/**
 * Nest sets its handler of errors only after modules have loaded their plugins, when routes have already taken the one
 * they found. So the handler for what fails outside its filters (bodies that do not parse) is set before, and stays.
 */
class ApiAdapter extends FastifyAdapter {
  override setErrorHandler(): ReturnType<FastifyAdapter['setErrorHandler']> {
    return this.getInstance() as unknown as ReturnType<FastifyAdapter['setErrorHandler']>;
  }
}

/** The whole API process, ready to listen. The database is at its newest migration when it returns. */
export async function createApp(config: Config): Promise<NestFastifyApplication> {
  const logger = new PinoLogger(config.logLevel);
  // A fault in these files ends the start before anything is changed.
  if (config.tls?.site) await readSiteCertificate(config.tls.site);
  const migrations = await upgradeDatabase(config);
  if (migrations.length > 0) logger.log(`migrations applied: ${migrations.join(', ')}`, 'Migrator');
  const secretBox = await openSecret(config, (text) => logger.warn(text, 'Secret'));
  const adapter = new ApiAdapter({
    bodyLimit: MAX_JSON_BODY_BYTES,
    genReqId: requestIdOf,
    trustProxy: config.trustProxy && ((_address: string, hop: number) => hop < config.proxyCount),
    routerOptions: { maxParamLength: 512 },
  });
  const app = await NestFactory.create<NestFastifyApplication>(AppModule.with(config, secretBox), adapter, {
    logger,
    abortOnError: false,
  });
  const fastify = adapter.getInstance() as unknown as FastifyInstance;
  closeIdleConnections(fastify);
  logAccess(fastify, logger.pino);
  if (config.tls !== null) {
    const endHandshakes = acceptTls(fastify.server, app.get(ServerCertificates).server, config.tls.plainFrom);
    fastify.addHook('preClose', async () => endHandshakes());
  }
  if (config.basePath !== '') serveBelow(fastify, config.basePath, config.trustProxy);
  acceptDeadlines(fastify);
  sendSecurityHeaders(fastify, REFERENCE_PATH);
  sendETags(fastify);
  validateInput(fastify);
  await fastify.register(cookie);
  if (config.applicationsUrl) mirrorSessionCookie(fastify);
  fastify.setErrorHandler((error, _request, reply) => {
    sendProblem(reply, error, (message, cause) => logger.error(message, cause, 'Problem'));
  });
  app.get(MetricsService).observe(fastify);
  app.useGlobalFilters(new ProblemFilter());
  serveOpenApi(app, config.version, config.basePath);
  serveReference(fastify);
  serveCommandLine(fastify);
  if (config.portalUrl !== null) await proxyPortal(app, `${config.portalUrl}${config.basePath}`);
  return app;
}

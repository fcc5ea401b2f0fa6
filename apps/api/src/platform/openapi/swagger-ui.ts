import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import type { FastifyInstance } from 'fastify';

export const REFERENCE_PATH = '/api/v1/docs';

const ASSETS = { 'swagger-ui.css': 'text/css', 'swagger-ui-bundle.js': 'text/javascript' };

/** Addresses are relative, so that it works below a base path. The default layout has no badge from an online validator. */
const PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>DRVS REST API</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="docs/swagger-ui.css">
<div id="reference"></div>
<script src="docs/swagger-ui-bundle.js"></script>
<script src="docs/start.js"></script>
</html>
`;
const START =
  "SwaggerUIBundle({ url: 'openapi.json', dom_id: '#reference', deepLinking: true, docExpansion: 'none' });";

/** The REST reference: Swagger UI on the OpenAPI document, with everything served from here. */
export function serveReference(fastify: FastifyInstance): void {
  fastify.get(REFERENCE_PATH, (_request, reply) => reply.type('text/html; charset=utf-8').send(PAGE));
  fastify.get(`${REFERENCE_PATH}/start.js`, (_request, reply) =>
    reply.type('text/javascript; charset=utf-8').send(START),
  );
  for (const [name, type] of Object.entries(ASSETS)) {
    fastify.get(`${REFERENCE_PATH}/${name}`, async (_request, reply) => {
      const content = await readFile(createRequire(import.meta.url).resolve(`swagger-ui-dist/${name}`));
      return reply.type(`${type}; charset=utf-8`).header('cache-control', 'max-age=3600').send(content);
    });
  }
}

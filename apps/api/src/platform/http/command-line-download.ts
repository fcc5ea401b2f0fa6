import { readFile } from 'node:fs/promises';
import { DrvsError } from '@drvs/contracts';
import type { FastifyInstance } from 'fastify';

/** Made by the build (scripts/package/npm-cli.mjs). */
const PACKAGE = new URL('../../../../cli/dist/drvs-cli.tgz', import.meta.url);

/** The command line of this version as an npm package. It needs no sign-in, because npm fetches it without credentials. */
export function serveCommandLine(fastify: FastifyInstance): void {
  fastify.get('/api/v1/downloads/drvs-cli.tgz', async (_request, reply) => {
    const content = await readFile(PACKAGE).catch((cause) => {
      throw new DrvsError('NotFound', 'this server does not have the command line package', {
        hint: 'Ask an administrator to rebuild or reinstall DRVS.',
        cause,
      });
    });
    // After an upgrade, the same address must give the new version.
    return reply.type('application/gzip').header('cache-control', 'no-store').send(content);
  });
}

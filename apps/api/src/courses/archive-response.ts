import type { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';

export const ZIP = 'application/zip';

export async function sendArchive(
  reply: FastifyReply,
  { name, stream }: { name: string; stream: Readable },
): Promise<void> {
  await reply
    .header('content-type', ZIP)
    .header('content-disposition', `attachment; filename="${name}.zip"`)
    .header('cache-control', 'no-store')
    .send(stream);
}

import type { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { attachmentHeaders } from '../platform/http/attachment.js';

export const ZIP = 'application/zip';

export async function sendArchive(
  reply: FastifyReply,
  { name, stream }: { name: string; stream: Readable },
): Promise<void> {
  await reply
    .headers(attachmentHeaders(`${name}.zip`, ZIP))
    .header('cache-control', 'no-store')
    .send(stream);
}

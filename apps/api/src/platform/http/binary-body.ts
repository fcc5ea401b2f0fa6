import { DrvsError, msg } from '@drvs/contracts';
import type { FastifyRequest } from 'fastify';

export const OCTET_STREAM = 'application/octet-stream';

/** @throws DrvsError InvalidInput */
export function requireOctetStream({ headers }: FastifyRequest): void {
  const type = headers['content-type']?.split(';', 1)[0]?.trim();
  if (type !== OCTET_STREAM) {
    throw new DrvsError('InvalidInput', msg`The content type is ${type ?? msg`missing`}`, {
      hint: msg`Send the bytes as they are, with Content-Type: ${OCTET_STREAM}.`,
      field: 'Content-Type',
    });
  }
}

/** The whole body of a request. @throws DrvsError InvalidInput, PayloadTooLarge */
export async function binaryBody(request: FastifyRequest, maxBytes: number): Promise<Uint8Array> {
  requireOctetStream(request);
  const { raw } = request;
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of raw.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) break;
    chunks.push(chunk);
  }
  if (size <= maxBytes) return Buffer.concat(chunks);
  raw.resume();
  throw new DrvsError('PayloadTooLarge', msg`The body is larger than ${maxBytes} bytes`, {
    hint: 'Split it over several requests.',
  });
}

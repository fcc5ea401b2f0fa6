import { DrvsError, decodeFrame, TreeBatch, type TreeEntry } from '@drvs/contracts';
import type { FastifyRequest } from 'fastify';
import { binaryBody } from '../../platform/http/binary-body.js';
import { requireValidInput } from '../../platform/http/valid-input.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';

export const BATCH_FORMAT =
  'A batch is a 32-bit big-endian length, that many bytes of JSON, and the contents of its inline files in order. ' +
  'The JSON is `{entries: [{path, kind, mode, modifiedMs, size, inline, target}]}`, with up to 500 entries whose paths ' +
  'are relative to the directory `path`.';

/** The batch of files that is a request's body. @throws DrvsError InvalidInput, PayloadTooLarge */
export async function readBatch(
  request: FastifyRequest,
  maxBytes: number,
): Promise<{ entries: TreeEntry[]; body: Uint8Array }> {
  const { header, body } = decodeBatch(await binaryBody(request, maxBytes));
  requireValidInput(header);
  return { entries: new ZodPipe(TreeBatch).transform(header).entries, body };
}

function decodeBatch(bytes: Uint8Array): ReturnType<typeof decodeFrame> {
  try {
    return decodeFrame(bytes);
  } catch (cause) {
    throw new DrvsError('InvalidInput', 'The body is not a batch of files', { hint: BATCH_FORMAT, cause });
  }
}

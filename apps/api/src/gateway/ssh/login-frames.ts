import { DrvsError } from '@drvs/contracts';

/** The login task sends at most this much in a frame. */
const MAX_BODY_BYTES = 65_536;
const HEADER_BYTES = 4;

/** The frames of a session in a login task, whose programs are not trusted. */
export async function* loginFrames(
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<{ type: number; body: Buffer }> {
  let rest: Buffer = Buffer.alloc(0);
  for await (let chunk of stream) {
    while (chunk.length > 0) {
      // Only the frame that began in an earlier chunk is copied.
      const taken = rest.length === 0 ? chunk : chunk.subarray(0, frameLength(rest) - rest.length);
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, taken]);
      chunk = chunk.subarray(taken.length);
      for (let length = frameLength(rest); rest.length >= length; length = frameLength(rest)) {
        yield { type: rest[0]!, body: rest.subarray(HEADER_BYTES, length) };
        rest = rest.subarray(length);
      }
    }
  }
}

/** Of the frame that `bytes` begins with, or of a header if it has less. */
function frameLength(bytes: Buffer): number {
  const length = bytes.length < HEADER_BYTES ? 0 : bytes.readUIntBE(1, 3);
  if (length > MAX_BODY_BYTES) throw new DrvsError('StateConflict', 'the login task broke its protocol');
  return HEADER_BYTES + length;
}

import { DrvsError } from '@drvs/contracts';

/** The login task sends at most this much in a frame. */
const MAX_BODY_BYTES = 65_536;

/** The frames of a session in a login task, whose programs are not trusted. */
export async function* loginFrames(
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<{ type: number; body: Buffer }> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of stream) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= 4) {
      const length = rest.readUIntBE(1, 3);
      if (length > MAX_BODY_BYTES) throw new DrvsError('StateConflict', 'the login task broke its protocol');
      if (rest.length < 4 + length) break;
      yield { type: rest[0]!, body: rest.subarray(4, 4 + length) };
      rest = rest.subarray(4 + length);
    }
  }
}

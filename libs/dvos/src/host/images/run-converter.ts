import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { DrvsError, ImageFacts } from '@drvs/contracts';
import { program } from '../programs.js';
import { startChild } from './child.js';
import type { Conversion } from './converter/convert.js';
import type { ConverterMessage, ConverterRequest } from './converter/main.js';
import { CONVERTER_UID } from './host-users.js';

/** Enough for the names of MAX_IMAGE_FILES files. */
const HEAP_MIB = 768;

/** Converts `input` in a process of its own, to the file `archive` in `folder`. */
export async function runConverter(
  converterMain: string,
  input: Readable,
  folder: string,
  conversion: Conversion,
  signal: AbortSignal,
): Promise<{ facts: ImageFacts; archive: string }> {
  const archive = join(folder, 'image.tar');
  await using spool = await open(join(folder, 'spool'), 'w+', 0o600);
  await using output = await open(archive, 'w', 0o600);
  const { process: child, done } = startChild(
    process.execPath,
    [`--max-old-space-size=${HEAP_MIB}`, converterMain],
    {
      stdio: ['pipe', 'ignore', 'pipe', spool.fd, output.fd, 'ipc'],
      signal,
    },
  );
  try {
    const facts = await new Promise<ImageFacts>((resolve, reject) => {
      const send = (message: ConverterRequest | string) => child.send(message, () => {});
      child.on('message', (message: ConverterMessage) => {
        if ('needs' in message) program(message.needs === 'xz' ? 'xz' : 'zstd').then(send, reject);
        else if ('facts' in message) resolve(message.facts);
        else reject(DrvsError.fromBody(message.error));
      });
      done.catch(reject);
      input.on('error', reject).pipe(child.stdin!);
      send({ ...conversion, uid: CONVERTER_UID });
    });
    return { facts: ImageFacts.parse(facts), archive };
  } finally {
    child.kill('SIGKILL');
    input.destroy();
  }
}

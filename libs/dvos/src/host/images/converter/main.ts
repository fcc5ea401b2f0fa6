/**
 * The process that reads a user's archive. It gives up root first, and opens no file: the archive is its standard input,
 * and the agent has opened the spool and the output.
 */

import { once } from 'node:events';
import { DrvsError, type ErrorBody, type ImageFacts } from '@drvs/contracts';
import { preventExitDeadlock } from '@drvs/drvmm-core/host';
import { type Conversion, convert } from './convert.js';
import type { Decompressor } from './decompress.js';

export type ConverterMessage = { needs: Decompressor } | { facts: ImageFacts } | { error: ErrorBody };
export type ConverterRequest = Conversion & { uid: number | undefined };

const send = (message: ConverterMessage) =>
  new Promise((resolve) => process.send!(message, undefined, {}, resolve));
const receive = async <T>(): Promise<T> => (await once(process, 'message'))[0];

const paths = new Map<Decompressor, string>();
async function findProgram(name: Decompressor): Promise<string> {
  if (!paths.has(name)) paths.set(name, (await Promise.all([receive<string>(), send({ needs: name })]))[0]);
  return paths.get(name)!;
}

preventExitDeadlock();
process.on('disconnect', () => process.exit(1));
const { uid, ...conversion } = await receive<ConverterRequest>();
if (uid !== undefined) {
  process.setgroups!([]);
  process.setgid!(uid);
  process.setuid!(uid);
}
try {
  await send({ facts: await convert(process.stdin, { spool: 3, output: 4 }, conversion, findProgram) });
} catch (error) {
  await send({ error: DrvsError.from(error).toBody() });
}
process.exit(0);

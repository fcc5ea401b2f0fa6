/** What `drvs doctor --bundle` writes. It reads no file but logs, and no setting: secrets are masked as a second defence. */
import { createReadStream, existsSync } from 'node:fs';
import { readdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { bodyOf, usage } from './failure.js';
import type { Shell } from './shell.js';
import { dataFolder } from './stack/data-folder.js';
import { defaultData, repositoryRoot } from './stack/repository.js';

const MAX_LOG_BYTES = 2 * 2 ** 20;
const LATEST = { limit: 200 };

const SECRETS: readonly [RegExp, string][] = [
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [A-Z ]*PRIVATE KEY-----/g, '[secret]'],
  [/\bdrvs_\w{1,32}_[\w-]{43}/g, '[secret]'],
  [/(:\/\/[^\s:/@]{0,200}:)[^\s/]{1,500}@/g, '$1[secret]@'],
  [/(Bearer )[\w.~+/=-]+/gi, '$1[secret]'],
  [/((?:password|secret|token|credential)\w{0,40}\\?"?(?:=|: ?)\\?"?)[^\s"\\&]+/gi, '$1[secret]'],
];

export const masked = (value: string): string =>
  SECRETS.reduce((rest, [pattern, mask]) => rest.replace(pattern, mask), value);

export async function writeBundle(
  shell: Shell,
  file: string,
  diagnosis: object,
  data?: string,
): Promise<void> {
  const read = (part: () => Promise<unknown>): Promise<unknown> => Promise.resolve().then(part).catch(bodyOf);
  const bundle = {
    createdAt: new Date().toISOString(),
    diagnosis,
    nodes: await read(() => shell.api.list('/nodes')),
    drvms: await read(() => shell.api.list('/drvms')),
    operations: await read(() => shell.api.get('/operations', { query: LATEST })),
    events: await read(() => shell.api.get('/events', { query: { ...LATEST, order: 'newest' } })),
    logs: await read(() => logsOf(dataFolder(data ?? defaultData(repositoryRoot())).log)),
  };
  const json = JSON.stringify(bundle, (_, value) => (typeof value === 'string' ? masked(value) : value), 1);
  await writeFile(file, gzipSync(json), { flag: 'wx', mode: 0o600 }).catch((error: Error) => {
    throw usage(
      `${file} cannot be written: ${error.message}`,
      'Name a new file in a folder that you may write to.',
    );
  });
}

async function logsOf(folder: string): Promise<Record<string, string[]>> {
  const logs: Record<string, string[]> = {};
  for (const name of existsSync(folder) ? await readdir(folder) : []) {
    if (!name.endsWith('.log')) continue;
    const start = Math.max(0, (await stat(join(folder, name))).size - MAX_LOG_BYTES);
    const lines = masked(await text(createReadStream(join(folder, name), { start }))).split('\n');
    // A line that is cut may begin inside a secret.
    logs[name] = start > 0 ? lines.slice(1) : lines;
  }
  return logs;
}

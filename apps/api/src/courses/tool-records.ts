/** Reads what package managers have recorded of the files that they installed. A missing or damaged record lists nothing. */
import { posix } from 'node:path';
import { DrvsError, valueOr } from '@drvs/contracts';
import { z } from 'zod';
import { type Call, contentOf, statOf } from './drvm-visits.js';

const MAX_RECORD_BYTES = 32 * 1_048_576;
const PYTHON_LIBRARY = /^(python|pypy)[\d.]+t?$/;
const CondaRecord = z.object({
  files: z.array(z.string()),
  paths_data: z
    .object({
      paths: z.array(
        z.object({ _path: z.string(), sha256: z.string().nullish(), sha256_in_prefix: z.string().nullish() }),
      ),
    })
    .optional(),
});
const NpmRecord = z.object({ packages: z.record(z.string(), z.unknown()) });

export interface InstalledFile {
  path: string;
  /** When its record was written, which is after the file. */
  recordedMs: number;
  size?: number;
  /** In hexadecimal. */
  sha256?: string;
}

export class ToolRecords {
  constructor(private readonly call: Call) {}

  async sitePackagesOf(root: string): Promise<string[]> {
    const names = await this.list(`${root}/lib`);
    return names
      .filter((name) => PYTHON_LIBRARY.test(name))
      .map((name) => `${root}/lib/${name}/site-packages`);
  }

  /** https://packaging.python.org/en/latest/specifications/recording-installed-packages/ */
  async *ofPip(sitePackages: string): AsyncGenerator<InstalledFile> {
    for (const name of (await this.list(sitePackages)).filter((each) => each.endsWith('.dist-info'))) {
      const record = `${sitePackages}/${name}/RECORD`;
      const recordedMs = await this.modifiedMsOf(record);
      const rows = (await this.text(record)).matchAll(/^"?(.+?)"?,(?:sha256=([\w-]+)|[^,\n]*),(\d*)\r?$/gm);
      for (const [, file, hash, size] of rows)
        yield {
          path: posix.resolve(sitePackages, file!),
          recordedMs,
          size: size ? Number(size) : undefined,
          sha256: hash && Buffer.from(hash, 'base64url').toString('hex'),
        };
    }
  }

  /** With the records themselves. */
  async *ofConda(root: string): AsyncGenerator<InstalledFile> {
    for (const name of (await this.list(`${root}/conda-meta`)).filter((each) => each.endsWith('.json'))) {
      const path = `${root}/conda-meta/${name}`;
      const text = await this.text(path);
      const record = valueOr(() => CondaRecord.parse(JSON.parse(text)), null);
      if (record === null) continue;
      const recordedMs = await this.modifiedMsOf(path);
      const hashes = new Map(
        record.paths_data?.paths.map((each) => [
          each._path,
          each.sha256_in_prefix ?? each.sha256 ?? undefined,
        ]),
      );
      yield { path, recordedMs };
      for (const file of record.files)
        yield { path: posix.join(root, file), recordedMs, sha256: hashes.get(file) };
    }
  }

  /** @returns the folders of the installed packages */
  async ofNpm(nodeModules: string): Promise<Set<string>> {
    const text = await this.text(`${nodeModules}/.package-lock.json`);
    const names = valueOr(() => Object.keys(NpmRecord.parse(JSON.parse(text)).packages), []);
    return new Set(names.map((name) => posix.join(nodeModules, '..', name)));
  }

  /** NaN if there is no such file. */
  async modifiedMsOf(path: string): Promise<number> {
    return Date.parse((await statOf(this.call, path).catch(unlessUnreachable))?.modifiedAt ?? '');
  }

  async list(folder: string): Promise<string[]> {
    const reply = await this.call('file.list', { path: folder }).catch(unlessUnreachable);
    return reply?.result.map(({ path }) => posix.basename(path)) ?? [];
  }

  content(path: string, maxBytes = MAX_RECORD_BYTES): Promise<Buffer | null> {
    return contentOf(this.call, path, maxBytes).catch(unlessUnreachable);
  }

  async text(path: string, maxBytes?: number): Promise<string> {
    return (await this.content(path, maxBytes))?.toString() ?? '';
  }
}

/** A marker that is missing or unreadable proves nothing. A DRVM that does not respond fails the copy. */
function unlessUnreachable(error: unknown): null {
  if (
    ['NodeUnreachable', 'ContainerUnreachable', 'Timeout', 'Cancelled'].includes(DrvsError.from(error).code)
  )
    throw error;
  return null;
}

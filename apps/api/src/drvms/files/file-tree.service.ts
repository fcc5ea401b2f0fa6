import { posix } from 'node:path';
import {
  DrvsError,
  type FileStat,
  type ModeRule,
  msg,
  splitContents,
  type TreeEntry,
  type TreePage,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Reply } from '../../cluster/agents/agent-link.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { fallback } from '../../platform/errors/fallback.js';
import { type DrvmRow, onDrvm } from '../model/drvm-view.js';
import { PrimaryService } from '../processes/primary.service.js';
import { FilesService, replacementOptions } from './files.service.js';
import type { ZipEntry } from './zip.js';

/** Directory trees of a DRVM, read and written in batches. Each batch is audited. */
@Injectable()
export class FileTreeService {
  constructor(
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly files: FilesService,
  ) {}

  async read(actor: Actor, drvm: string, path: string, after: string | null): Promise<Reply<TreePage>> {
    requirePermission(actor, 'file:read');
    const found = await this.primary.findToRead(actor, drvm);
    await this.audit.record(actor, 'file.read', `drvm/${found.name}`, found.tenantId, {
      path,
      recursive: true,
      after,
    });
    return this.primary.call(found, 'file.readTree', { path, after });
  }

  /**
   * All that is below a directory, for an archive, under the name `prefix`. Special files are left out. The first batch
   * is read before this resolves, so that an error about the directory can still be the response.
   */
  async entries(
    actor: Actor,
    drvm: string,
    path: string,
    prefix: string,
    signal: AbortSignal,
  ): Promise<AsyncIterable<ZipEntry>> {
    const { kind, mode, modifiedAt } = await this.files.stat(actor, drvm, path);
    if (kind !== 'directory')
      throw new DrvsError('InvalidInput', msg`${path} is not a directory`, { field: 'path' });
    const first = await this.read(actor, drvm, path, null);
    const below = this.#below(await this.primary.findToRead(actor, drvm), path, first, signal);
    return (async function* (): AsyncGenerator<ZipEntry> {
      yield { name: prefix, kind, mode, modifiedMs: Date.parse(modifiedAt) };
      for await (const entry of below) yield { ...entry, name: `${prefix}/${entry.name}` };
    })();
  }

  async *#below(
    found: DrvmRow,
    root: string,
    first: Reply<TreePage>,
    signal: AbortSignal,
  ): AsyncGenerator<ZipEntry> {
    for (let { result, body } = first; ;) {
      const pairs = splitContents(result.entries, body);
      if (pairs === null) throw new DrvsError('Internal', `${found.name} sent a malformed batch of files`);
      for (const [{ path: name, kind, mode, modifiedMs, target = '' }, inline] of pairs) {
        if (kind === 'special') continue;
        const content =
          kind === 'file'
            ? (inline ?? (await this.files.pieces(found, posix.join(root, name), signal)))
            : Buffer.from(target);
        yield { name, kind, mode, modifiedMs, content };
      }
      if (result.next === null) return;
      const next = { path: root, after: result.next };
      ({ result, body } = await this.primary.call(found, 'file.readTree', next, { signal }));
    }
  }

  async write(
    actor: Actor,
    drvm: string,
    path: string,
    entries: TreeEntry[],
    body: Uint8Array,
    keepModes = false,
    modes: ModeRule = keepModes ? 'copy' : 'exact',
  ): Promise<void> {
    requirePermission(actor, 'file:write');
    const found = await this.primary.use(actor, drvm);
    const details =
      entries.length === 1
        ? { path: `${path.replace(/\/$/, '')}/${entries[0]!.path}` }
        : {
            path,
            entries: entries.length,
            first: entries[0]?.path ?? null,
            last: entries.at(-1)?.path ?? null,
          };
    await this.audit.around(actor, 'file.write', onDrvm(found), details, async () => {
      const written = keepModes ? await this.#withPresentModes(found, path, entries) : entries;
      await this.primary.call(
        found,
        'file.writeTree',
        { path, entries: written, modes },
        { body, ...replacementOptions(found) },
      );
    });
  }

  async #withPresentModes(found: DrvmRow, root: string, entries: TreeEntry[]): Promise<TreeEntry[]> {
    const pathOf = (entry: TreeEntry): string => posix.join(root, entry.path);
    const present = new Map<string, FileStat>();
    for (const path of new Set(entries.map((entry) => posix.dirname(pathOf(entry))))) {
      // The batch creates a missing folder, or reports what is in its way.
      const listed = await this.primary
        .call(found, 'file.list', { path })
        .catch(fallback(null, 'NotFound', 'InvalidInput', 'NotAllowed'));
      for (const file of listed?.result ?? []) present.set(file.path, file);
    }
    return entries.map((entry) => {
      const file = present.get(pathOf(entry));
      return file?.kind === entry.kind ? { ...entry, mode: file.mode & 0o7777 } : entry;
    });
  }
}

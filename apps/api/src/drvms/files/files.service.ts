import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import {
  capabilitiesOf,
  DrvsError,
  type FileStat,
  type ModeChange,
  type ModeRule,
  msg,
  type UploadTarget,
  usableDiskGiB,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { ContainerParams } from '../../cluster/agents/agent-link.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { fallback } from '../../platform/errors/fallback.js';
import { peopleSettingsOf } from '../access/drvm-people.js';
import { type DrvmRow, onDrvm } from '../model/drvm-view.js';
import { PrimaryService } from '../processes/primary.service.js';
import { PIECE_BYTES, readPieces } from './file-pieces.js';
import type { Rename, SetMode } from './file-requests.js';
import { type Chunks, WRITES_AT_ONCE, writePieces } from './write-pieces.js';

const REPLACEMENT_TIMEOUT_MS = 3_600_000;
const TREE_TIMEOUT_MS = 3_600_000;
const GIB = 1_073_741_824;

const NEW_FILE_MODE = 0o644;

export interface UploadRequest {
  path: string;
  /** Make the directories above it. */
  parents: boolean;
  /** Default: that of the file that it replaces, or 644. */
  mode?: number;
  modes?: ModeRule;
  /** Default: true. */
  replace?: boolean;
  /** What the client says that will come; null when it does not. */
  announcedBytes: number | null;
  /** Runs when the new content is complete. If it throws, the file stays as it is. */
  beforeReplace?: () => Promise<void>;
}

/** The files of a DRVM. */
@Injectable()
export class FilesService {
  constructor(
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, drvm: string, path: string): Promise<FileStat[]> {
    return (await this.primary.call(await this.#readable(actor, drvm), 'file.list', { path })).result;
  }

  async stat(actor: Actor, drvm: string, path: string): Promise<FileStat> {
    return (await this.primary.call(await this.#readable(actor, drvm), 'file.stat', { path })).result;
  }

  /**
   * The bytes of a file, piece after piece, each fetched when the one before has been taken. The first is fetched
   * before this returns, so that an error about the file can still be reported.
   */
  async read(
    actor: Actor,
    drvm: string,
    path: string,
    signal: AbortSignal,
    from = 0,
  ): Promise<AsyncGenerator<Uint8Array>> {
    const found = await this.#readable(actor, drvm);
    await this.audit.record(actor, 'file.read', `drvm/${found.name}`, found.tenantId, { path });
    return this.pieces(found, path, signal, from);
  }

  /** The first piece of a file, and the size of the whole. */
  async readStart(actor: Actor, drvm: string, path: string): Promise<{ bytes: Uint8Array; size: number }> {
    const found = await this.#readable(actor, drvm);
    await this.audit.record(actor, 'file.read', `drvm/${found.name}`, found.tenantId, { path });
    const { result, body } = await this.primary.call(found, 'file.read', { path, length: PIECE_BYTES });
    return { bytes: body, size: result.size };
  }

  /** As `read`, for a caller that has checked and audited the access. */
  async pieces(
    found: DrvmRow,
    path: string,
    signal: AbortSignal,
    from = 0,
  ): Promise<AsyncGenerator<Uint8Array>> {
    return readPieces((range) => this.primary.call(found, 'file.read', range, { signal }), path, from);
  }

  /**
   * Writes a file. It goes to a name of its own beside the file and takes the file's name when it is whole: whoever
   * reads meanwhile sees the old file, and an upload that breaks off leaves nothing.
   *
   * @throws DrvsError PayloadTooLarge when it is larger than the DRVM's disk
   */
  async write(
    actor: Actor,
    drvm: string,
    { path, parents, mode, modes = 'exact', replace = true, announcedBytes, beforeReplace }: UploadRequest,
    source: Chunks,
    signal: AbortSignal,
  ): Promise<FileStat> {
    const found = await this.writable(actor, drvm);
    requireFits(announcedBytes ?? 0, diskBytes(found), found.name);
    const draft = posix.join(
      posix.dirname(path),
      `.${posix.basename(path).slice(0, 60).toWellFormed()}.${randomUUID()}`,
    );
    await this.audit.around(actor, 'file.write', onDrvm(found), { path }, async () => {
      const draftMode = mode ?? (await this.#permissionsOf(found, path));
      const keep = mode === undefined ? 'owner-and-mode' : 'owner';
      const draftOf: UploadTarget = { path, mode: draftMode, modes: mode === undefined ? 'default' : modes };
      try {
        await this.#writePieces(found, { path: draft, parents, mode: draftMode, draftOf }, source, signal);
        await beforeReplace?.();
        if (!replace) await this.#requireAbsent(found, path);
        await this.primary.call(
          found,
          'file.rename',
          { from: draft, to: path, keep, draftOf, noReplace: !replace },
          { signal, ...replacementOptions(found) },
        );
      } catch (error) {
        await this.primary.call(found, 'file.remove', { path: draft, draftOf }).catch(() => undefined);
        throw error;
      }
    });
    return (await this.primary.call(found, 'file.stat', { path })).result;
  }

  #writePieces(
    found: DrvmRow,
    file: { path: string; parents: boolean; mode: number; draftOf: UploadTarget },
    source: Chunks,
    signal: AbortSignal,
  ): Promise<void> {
    const write = (body: Uint8Array, offset: number): Promise<unknown> => {
      signal.throwIfAborted();
      requireFits(offset + body.length, diskBytes(found), found.name);
      const params = { ...file, offset, parents: file.parents && offset === 0, mustExist: offset > 0 };
      return this.primary.call(found, 'file.write', params, { body, signal }).catch((error: unknown) => {
        if (offset === 0 || DrvsError.from(error).code !== 'NotFound') throw error;
        throw new DrvsError('StateConflict', msg`a program removed the unfinished upload ${file.path}`, {
          hint: 'Try again.',
        });
      });
    };
    // Only a pool takes pieces in any order.
    return writePieces(source, write, capabilitiesOf(found.dvos).pooledFiles ? WRITES_AT_ONCE : 1);
  }

  /** What is wrong with the path is left for the write to report. */
  async #permissionsOf(found: DrvmRow, path: string): Promise<number> {
    const present = await this.#present(found, { path });
    return present?.kind === 'file' ? present.mode & 0o777 : NEW_FILE_MODE;
  }

  /** Null if nothing is at the path. */
  async #present(found: DrvmRow, params: ContainerParams<'file.stat'>): Promise<FileStat | null> {
    const reply = await this.primary
      .call(found, 'file.stat', params)
      .catch(fallback(null, 'NotFound', 'InvalidInput'));
    return reply?.result ?? null;
  }

  async makeDirectory(actor: Actor, drvm: string, path: string, parents: boolean): Promise<FileStat> {
    const found = await this.writable(actor, drvm);
    await this.audit.around(actor, 'file.mkdir', onDrvm(found), { path }, () =>
      this.primary.call(found, 'file.makeDirectory', { path, parents }),
    );
    return (await this.primary.call(found, 'file.stat', { path })).result;
  }

  async rename(actor: Actor, drvm: string, { from, to, replace }: Rename): Promise<FileStat> {
    const found = await this.writable(actor, drvm);
    await this.audit.around(actor, 'file.rename', onDrvm(found), { from, to }, async () => {
      const noReplace = !replace && from !== to;
      if (noReplace) await this.#requireAbsent(found, to);
      await this.primary.call(found, 'file.rename', { from, to, noReplace });
    });
    return (await this.primary.call(found, 'file.stat', { path: to })).result;
  }

  async setMode(actor: Actor, drvm: string, { path, mode, recursive }: SetMode): Promise<ModeChange> {
    const found = await this.writable(actor, drvm);
    if (!peopleSettingsOf(found.request).accounts)
      throw new DrvsError('StateConflict', msg`the people of ${found.name} have no accounts of their own`, {
        hint: 'They can all change every file. To set a mode, run chmod in the DRVM.',
      });
    const params = { path, mode: Number.parseInt(mode, 8), recursive };
    const { result } = await this.audit.around(
      actor,
      'file.chmod',
      onDrvm(found),
      { path, mode, recursive },
      () => this.primary.call(found, 'file.setMode', params, { timeoutMs: TREE_TIMEOUT_MS }),
    );
    return result;
  }

  /** `noReplace` closes the race after this check, but containers of release 0.5.0 ignore it. */
  async #requireAbsent(found: DrvmRow, path: string): Promise<void> {
    if (!(await this.#present(found, { path, ofLink: true }))) return;
    throw new DrvsError('AlreadyExists', msg`${path} exists`, {
      hint: 'Choose another name, or ask to replace it.',
    });
  }

  async remove(actor: Actor, drvm: string, path: string, recursive: boolean): Promise<void> {
    const found = await this.writable(actor, drvm);
    await this.audit.around(actor, 'file.remove', onDrvm(found), { path }, () =>
      this.primary.call(found, 'file.remove', { path, recursive }),
    );
  }

  #readable(actor: Actor, drvm: string): Promise<DrvmRow> {
    requirePermission(actor, 'file:read');
    return this.primary.findToRead(actor, drvm);
  }

  writable(actor: Actor, drvm: string): Promise<DrvmRow> {
    requirePermission(actor, 'file:write');
    return this.primary.use(actor, drvm);
  }
}

/** With personal accounts, replacing a file may copy all its bytes. */
export const replacementOptions = ({ request }: DrvmRow): { timeoutMs?: number } =>
  peopleSettingsOf(request).accounts ? { timeoutMs: REPLACEMENT_TIMEOUT_MS } : {};

const diskBytes = (drvm: DrvmRow): number => Math.floor(usableDiskGiB(drvm, drvm.slices) * GIB);

function requireFits(bytes: number, limit: number, drvm: string): void {
  if (bytes <= limit) return;
  throw new DrvsError(
    'PayloadTooLarge',
    msg`${drvm} has ${limit} bytes of disk, the file needs ${bytes} or more`,
    {
      hint: 'Give the DRVM more disk, or a smaller file.',
      details: { limit },
    },
  );
}

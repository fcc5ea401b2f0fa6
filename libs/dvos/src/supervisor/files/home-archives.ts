/** Serves backups and restores of /home, one of each at a time. */

import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, type KnownFiles, msg, textsFields, withBody } from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { checkImport, requireFreeBytes } from '../../driver/import-check.js';
import type { ArchiveMethods, Reply } from '../../driver/methods.js';
import { poolReserveOf } from '../../host/pool/pool-reserve.js';
import { ChangeFilter } from './change-filter.js';
import { Directory, unless } from './directory.js';
import type { FileCalls } from './file-calls.js';
import { fileError } from './file-errors.js';
import { HomeExport } from './home-export.js';
import { HomeImport, requireWithinDisk } from './home-import.js';
import { COMMITTED, commitStaged, FILLING, rollForward } from './home-replacement.js';
import type { HomeUsage } from './home-usage.js';
import { HOME, type HomeFolder } from './lookup.js';
import type { PoolAccess } from './pool-access.js';
import { removeTree } from './remove-tree.js';
import { sparseOpener } from './sparse-file.js';

/** An export whose reader is silent for this long is ended: its API process has died. */
export const IDLE_MS = 20 * 60_000;
/** For the file server of personal accounts: `HomeArchives.recover`. */
export const RECOVER = 'home.recover';
const IMPORTS = 'import';
/** On MooseFS, restored files need the flags that those created in /home inherit. */
const INHERIT_FLAGS = `cd "$1" && [ ! -e "$(stat -c %m .)/.masterinfo" ] || mfscopyeattr home "state/${IMPORTS}/$2"`;
/** The quotas of MooseFS (FUSE) and CephFS count the length of a file, with its holes. */
const QUOTAS_BY_LENGTH = [0x6573_5546, 0x00c3_6400];
const FREE_BLOCKS = `stat -f -c '%b %a %S' "$1/state"`;

export class HomeArchives {
  #export: { session: string; tree: HomeExport; sequence: number; idle: NodeJS.Timeout } | null = null;
  #import: { session: string; tree: HomeImport } | null = null;
  readonly #discards = new SerialQueue();

  /**
   * @param probePath gives the program that finds the holes of a file
   * @param attributeCalls gives what reads and writes extended attributes
   */
  constructor(
    private readonly home: HomeFolder,
    private readonly access: PoolAccess,
    private readonly usage: HomeUsage,
    private readonly probePath: () => Promise<string>,
    private readonly attributeCalls: () => Promise<FileCalls | undefined>,
  ) {}

  readonly methods: ArchiveMethods = {
    'archive.beginExport': async ({ session, changesFrom, takesSparse }) => {
      this.#endExport();
      await this.#finishReplacement();
      const filter =
        changesFrom && (await this.#withImports((imports) => ChangeFilter.begin(changesFrom, imports)));
      const openSparse = takesSparse ? sparseOpener(this.access.shell, this.probePath) : undefined;
      const tree = new HomeExport(this.home, await this.attributeCalls(), filter, openSparse);
      const idle = setTimeout(() => this.#endExport(), IDLE_MS).unref();
      this.#export = { session, tree, sequence: 0, idle };
      return {
        files: 0,
        bytes: this.usage.usedBytes,
        isEstimate: true,
        ...(filter && { isIncremental: true }),
      };
    },
    'archive.read': ({ session, sequence, known }) => this.#read(session, sequence, known),
    'archive.endExport': async ({ session }) => {
      if (this.#export?.session === session) this.#endExport();
      return {};
    },
    'archive.checkImport': ({ files, bytes, dataBytes }) =>
      checkImport(async () => {
        requireWithinDisk(this.usage, (await this.#countsHoles()) ? bytes : dataBytes);
        const { code, line } = await this.access.command(FREE_BLOCKS, this.home.folder);
        const [blocks = 0, available = 0, blockBytes = 0] = line.split(' ').map(Number);
        const spareBytes = Math.max(0, available * blockBytes - poolReserveOf(blocks * blockBytes));
        if (code === 0) requireFreeBytes(this.access.pool, spareBytes, dataBytes, files);
      }),
    'archive.beginImport': async ({ session }) => {
      this.#endImport();
      await this.recover();
      await Promise.all([this.#discards.settled(), this.usage.measure()]);
      const countsHoles = await this.#countsHoles();
      const calls = await this.attributeCalls();
      const staging = await this.#withImports(async (imports) => {
        await imports.createDirectory(session);
        return imports.enter(session, 'write');
      });
      await this.access.require('the restore cannot begin', INHERIT_FLAGS, this.home.folder, session);
      this.#import = { session, tree: new HomeImport(staging, this.usage, this.home, countsHoles, calls) };
      return { takesHoles: true };
    },
    'archive.write': async ({ session, pieces }, { body }) => {
      await this.#importing(session, (tree) => tree.write({ pieces, body }));
      return {};
    },
    'archive.commitImport': async ({ session }) => {
      const warnings = await this.#importing(session, (tree) => tree.finish());
      this.#endImport();
      await this.access.require(
        'the restored files could not be stored',
        'sync -f "$1/state"',
        this.home.folder,
      );
      await this.#withImports((imports) => commitStaged(imports, session));
      await this.recover();
      void this.usage.measure();
      return warnings.length > 0 ? textsFields('warning', warnings) : {};
    },
  };

  /** Completes a restore that was committed. What else restores have left is removed in the background. */
  async recover(): Promise<void> {
    await this.#finishReplacement();
    this.#discardLeftovers();
  }

  close(): void {
    this.#endExport();
    this.#endImport();
  }

  async #countsHoles(): Promise<boolean> {
    if (!this.usage.hasQuota) return false;
    return QUOTAS_BY_LENGTH.includes((await this.access.run('files', () => statfs(this.home.folder))).type);
  }

  async #read(session: string, sequence: number, known?: KnownFiles): Promise<Reply<'archive.read'>> {
    const current = this.#export;
    if (current?.session !== session || current.sequence !== sequence) throw restarted('backup');
    current.idle.refresh();
    current.sequence++;
    try {
      const { body, ...batch } = await this.access.run('files', () => {
        // After a failure the walk is over, which must not pass for the end of the tree.
        if (this.#export !== current) throw restarted('backup');
        return current.tree.next(known).catch((error: unknown) => {
          if (this.#export === current) this.#endExport();
          throw error;
        });
      });
      return withBody(batch, body);
    } catch (error) {
      if (this.#export === current) this.#endExport();
      throw fileError(error, this.access.pool, current.tree.path, 'backed up');
    }
  }

  async #importing<T>(session: string, work: (tree: HomeImport) => Promise<T>): Promise<T> {
    const current = this.#import;
    if (current?.session !== session) throw restarted('restore');
    try {
      return await this.access.run('files', () => work(current.tree));
    } catch (error) {
      if (this.#import === current) {
        this.#endImport();
        this.#discardLeftovers();
      }
      throw fileError(error, this.access.pool, current.tree.path, 'restored');
    }
  }

  #endExport(): void {
    const ended = this.#export;
    this.#export = null;
    clearTimeout(ended?.idle);
    if (ended) this.access.cleanUp(() => ended.tree.close());
  }

  #endImport(): void {
    const ended = this.#import;
    this.#import = null;
    if (ended) this.access.cleanUp(() => ended.tree.close());
  }

  #finishReplacement(): Promise<void> {
    return this.#withImports(async (imports) => {
      await using home = await Directory.open(join(this.home.folder, HOME), this.home.owner, 'write');
      await rollForward(imports, home);
    });
  }

  #discardLeftovers(): void {
    const discard = async (): Promise<void> => {
      const imports = await this.#withImports(() => this.#openImports());
      try {
        for (const name of await this.access.run('files', () => imports.names())) {
          if ([COMMITTED, FILLING, this.#import?.session].includes(name)) continue;
          await removeTree(this.access, imports, name, 'what a restore left');
        }
      } finally {
        this.access.cleanUp(() => imports[Symbol.asyncDispose]());
      }
    };
    this.#discards.run(discard).catch((error: Error) => console.error(error.message));
  }

  async #withImports<T>(work: (imports: Directory) => Promise<T>): Promise<T> {
    try {
      return await this.access.run('files', async () => {
        await using imports = await this.#openImports();
        return await work(imports);
      });
    } catch (error) {
      throw fileError(error, this.access.pool, `/${HOME}`, 'restored');
    }
  }

  async #openImports(): Promise<Directory> {
    await using state = await Directory.open(join(this.home.folder, 'state'), this.home.owner, 'write');
    await state.createDirectory(IMPORTS).catch(unless('EEXIST'));
    return await state.enter(IMPORTS, 'write');
  }
}

export const restarted = (during: string): DrvsError =>
  new DrvsError('ContainerUnreachable', msg`the DRVM restarted or its primary moved during the ${during}`, {
    details: { isRestarted: true },
  });

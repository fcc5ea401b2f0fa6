import { DrvsError, withBody } from '@drvs/contracts';
import type { ArchiveMethods, Reply } from '@drvs/dvos/driver';
import { checkImport, requireFreeBytes } from '@drvs/dvos/driver';
import type { FileControl } from '../vfs/file-control.js';
import { hostFiles } from '../vfs/host-files.js';
import { HOST_MARGIN_BYTES } from '../vfs/host-store.js';
import type { VfsState } from '../vfs/state.js';
import { TreeExport } from './tree-export.js';
import { requireImportable } from './tree-import.js';

/** An export whose reader is silent for this long is ended: its API process has died. */
const IDLE_MS = 20 * 60_000;

/** Serves ArchiveMethods. An export is local to this container; an import goes through the control, which is replicated. */
export class Archives {
  #export: { session: string; tree: TreeExport; sequence: number; idle: NodeJS.Timeout } | null = null;

  constructor(
    private readonly vfs: VfsState,
    private readonly folder: string,
  ) {}

  methods(control: FileControl): ArchiveMethods {
    return {
      'archive.beginExport': async ({ session }) => {
        this.close();
        const tree = new TreeExport(this.vfs, this.folder);
        this.#export = { session, tree, sequence: 0, idle: setTimeout(() => this.close(), IDLE_MS).unref() };
        return tree.totals;
      },
      'archive.read': async ({ session, sequence }) => this.#read(session, sequence),
      'archive.endExport': async ({ session }) => {
        if (this.#export?.session === session) this.close();
        return {};
      },
      'archive.checkImport': ({ node, localBytes, ...totals }) =>
        checkImport(() => {
          requireImportable(this.vfs, totals);
          requireFreeBytes(node, hostFiles.free(this.folder), localBytes + HOST_MARGIN_BYTES, totals.files);
        }),
      'archive.beginImport': async (params) => {
        control.importArchive({ step: 'begin', ...params });
        return {};
      },
      'archive.write': async (params, { body }) => {
        control.importArchive({ step: 'write', ...params, body });
        return {};
      },
      'archive.commitImport': async ({ session }) => {
        await new Promise((resolve) => this.vfs.store.syncLater(null, false, resolve));
        control.importArchive({ step: 'commit', session });
        return {};
      },
    };
  }

  close(): void {
    clearTimeout(this.#export?.idle);
    this.#export?.tree.close();
    this.#export = null;
  }

  #read(session: string, sequence: number): Reply<'archive.read'> {
    const current = this.#export;
    if (current?.session !== session || current.sequence !== sequence)
      throw new DrvsError('ContainerUnreachable', 'the DRVM restarted or its files moved during the backup');
    current.idle.refresh();
    const { pieces, body } = current.tree.next();
    current.sequence++;
    return withBody({ pieces }, body);
  }
}

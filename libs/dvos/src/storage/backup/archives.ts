import { type ArchiveMethods, DrvsError, withBody } from '@drvs/contracts';
import type { z } from 'zod';
import type { VfsControl } from '../vfs/control.js';
import type { VfsState } from '../vfs/state.js';
import { TreeExport } from './tree-export.js';

/** An export whose reader is silent for this long is ended: its API process has died. */
const IDLE_MS = 20 * 60_000;

type Method = keyof typeof ArchiveMethods;

export const isArchiveMethod = (method: string): method is Method => method.startsWith('archive.');

/** Serves ArchiveMethods. An export is local to this container; an import goes through the control, which is replicated. */
export class Archives {
  #export: { session: string; tree: TreeExport; sequence: number; idle: NodeJS.Timeout } | null = null;

  constructor(
    private readonly vfs: VfsState,
    private readonly folder: string,
  ) {}

  async perform(control: VfsControl, method: Method, params: unknown, body: Uint8Array): Promise<unknown> {
    const p = <M extends Method>(_method: M) => params as z.output<(typeof ArchiveMethods)[M]['params']>;
    const { session } = p(method);
    switch (method) {
      case 'archive.beginExport': {
        this.close();
        const tree = new TreeExport(this.vfs, this.folder);
        this.#export = { session, tree, sequence: 0, idle: setTimeout(() => this.close(), IDLE_MS).unref() };
        return tree.totals;
      }
      case 'archive.read':
        return this.#read(session, p(method).sequence);
      case 'archive.endExport':
        if (this.#export?.session === session) this.close();
        return {};
      case 'archive.beginImport':
        control.importArchive({ step: 'begin', ...p(method) });
        return {};
      case 'archive.write':
        control.importArchive({ step: 'write', ...p(method), body });
        return {};
      case 'archive.commitImport':
        await new Promise((resolve) => this.vfs.store.syncLater(null, false, resolve));
        control.importArchive({ step: 'commit', session });
        return {};
    }
  }

  close(): void {
    clearTimeout(this.#export?.idle);
    this.#export?.tree.close();
    this.#export = null;
  }

  #read(session: string, sequence: number): unknown {
    const current = this.#export;
    if (current?.session !== session || current.sequence !== sequence)
      throw new DrvsError('ContainerUnreachable', 'the DRVM restarted or its files moved during the backup');
    current.idle.refresh();
    const { pieces, body } = current.tree.next();
    current.sequence++;
    return withBody({ pieces }, body);
  }
}

import { DrvsError, TreeBatchBuilder, withBody } from '@drvs/contracts';
import type { ContainerCall } from './agent-peer.js';

/** The file calls of containers, on a map of paths for each DRVM. Directories are implied; a string is a link's target. */
export class MemoryFiles {
  readonly #drvms = new Map<string, Map<string, Buffer | string>>();

  of(drvmId: string): Map<string, Buffer | string> {
    if (!this.#drvms.has(drvmId)) this.#drvms.set(drvmId, new Map());
    return this.#drvms.get(drvmId)!;
  }

  readonly call: ContainerCall = (drvmId, method, params, { body }) => {
    const files = this.of(drvmId);
    const { path, from, to, offset, length } = params as Record<'path' | 'from' | 'to', string> &
      Record<'offset' | 'length', number>;
    const found = files.get(path);
    const below = [...files].filter(([name]) => name.startsWith(`${path}/`));
    const kindOf = (content: Buffer | string) => (typeof content === 'string' ? 'symlink' : 'file');
    switch (method) {
      case 'file.stat': {
        if (found === undefined && below.length === 0) throw new DrvsError('NotFound', `there is no ${path}`);
        const kind = found === undefined ? 'directory' : kindOf(found);
        return { path, kind, size: found?.length ?? 0, mode: 0o644, modifiedAt: new Date(0).toISOString() };
      }
      case 'file.read': {
        const piece = new Uint8Array((found as Buffer).subarray(offset, offset + length));
        return withBody({ size: found!.length, eof: offset + length >= found!.length }, piece);
      }
      case 'file.write':
        files.set(path, Buffer.concat([(found ?? Buffer.alloc(0)) as Buffer, body]));
        return { size: files.get(path)!.length };
      case 'file.rename':
        files.set(to, files.get(from)!);
        files.delete(from);
        return {};
      case 'file.remove':
        files.delete(path);
        return {};
      case 'file.readTree': {
        const batch = new TreeBatchBuilder();
        for (const [name, content] of below) {
          const entry = {
            path: name.slice(path.length + 1),
            mode: 0o644,
            modifiedMs: 0,
            size: content.length,
          };
          const isInline = typeof content !== 'string' && content.length <= 1_024;
          batch.add({ ...entry, kind: kindOf(content) }, isInline ? content : undefined);
        }
        return withBody(
          { entries: batch.entries, next: null },
          new Uint8Array(Buffer.concat(batch.contents)),
        );
      }
      default:
        throw new DrvsError('NotFound', `no ${method} here`);
    }
  };
}

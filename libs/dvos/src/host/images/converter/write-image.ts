import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Readable, type Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { ImageFacts } from '@drvs/contracts';
import { type Header, pack } from 'tar-stream';
import { ARCHITECTURE } from '../manifests.js';
import { tooLarge } from './budget.js';
import type { Spool } from './spool.js';
import type { Node, Tree } from './tree.js';

/**
 * Writes the stored form of an image: a tar archive of `image.json` and `root/`. Entries are sorted, have no owner and
 * can be read by all, so equal roots give equal digests. No entry lies below a link.
 */
export async function writeImage(
  tree: Tree,
  spool: Spool,
  environment: string[],
  fd: number,
  maxBytes: number,
): Promise<ImageFacts> {
  const tar = pack();
  const add = (header: Partial<Header> & { name: string }, data?: Iterable<Buffer>) =>
    new Promise<void>((resolve, reject) => {
      const sink = tar.entry(header, (error) => (error ? reject(error) : resolve())).on('error', reject);
      if (data) pipeline(Readable.from(data), sink as unknown as Writable).catch(reject);
    });
  const firstNames = new Map<Node, string>();
  let files = 0;
  const fill = async (): Promise<void> => {
    const shell = tree.find('bin/bash') ? '/bin/bash' : '/bin/sh';
    const settings = Buffer.from(JSON.stringify({ architecture: ARCHITECTURE, shell, environment }));
    await add({ name: 'image.json', size: settings.length, mtime: new Date(0) }, [settings]);
    await add({ name: 'root', type: 'directory', mtime: new Date(0) });
    for (const [path, node] of tree.entries()) {
      files++;
      const header = { name: `root/${path}`, type: node.type, mtime: new Date(node.mtime) };
      if (node.type === 'directory') await add(header);
      else if (node.type === 'symlink') await add({ ...header, linkname: node.target });
      else if (firstNames.has(node)) await add({ ...header, type: 'link', linkname: firstNames.get(node) });
      else {
        firstNames.set(node, header.name);
        await add(
          { ...header, size: node.size, mode: node.isExecutable ? 0o755 : 0o644 },
          spool.chunks(node),
        );
      }
    }
    tar.finalize();
  };
  fill().catch((error: Error) => tar.destroy(error));
  const hash = createHash('sha256');
  let sizeBytes = 0;
  for await (const chunk of tar as AsyncIterable<Buffer>) {
    sizeBytes += chunk.length;
    if (sizeBytes > maxBytes) throw tooLarge(maxBytes);
    hash.update(chunk);
    writeFileSync(fd, chunk);
  }
  return {
    digest: `sha256:${hash.digest('hex')}`,
    sizeBytes,
    files,
    architecture: ARCHITECTURE,
    environment,
  };
}

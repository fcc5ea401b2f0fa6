import { createHash } from 'node:crypto';
import type { ImageFacts } from '@drvs/contracts';
import { Budget, damaged, type Limits } from './budget.js';
import { checkRoot, refuseWrapped } from './check-root.js';
import { decompress, type FindProgram } from './decompress.js';
import { type LayeredImage, layeredImageIn } from './layers.js';
import { notAnArchive, readTar } from './read-tar.js';
import { Spool } from './spool.js';
import { Tree } from './tree.js';
import { writeImage } from './write-image.js';

export interface Conversion extends Limits {
  /** Set for the result of a build, which is a root whatever files it has. */
  environment?: string[];
}

/**
 * Turns an OCI layout, a `docker save` archive or a root tarball into the stored form of an image.
 *
 *     input ─decompress, read─▶ tree ─(its layers: decompress, read)─▶ tree ─check, write─▶ output
 */
export async function convert(
  input: AsyncIterable<Buffer> | Iterable<Buffer>,
  fds: { spool: number; output: number },
  conversion: Conversion,
  findProgram: FindProgram,
): Promise<ImageFacts> {
  const spool = new Spool(fds.spool);
  const archive = new Tree(new Budget(conversion));
  if (!(await readTar(decompress(input, findProgram), archive, spool))) {
    throw archive.root.children.size === 0 ? notAnArchive() : damaged('it has no end marker');
  }
  const image = conversion.environment ? null : await layeredImageIn(archive, spool);
  if (!image && !conversion.environment) refuseWrapped(archive);
  const root = image ? await applyLayers(image, spool, conversion, findProgram) : archive;
  checkRoot(root, spool);
  const environment = conversion.environment ?? image?.environment ?? [];
  return writeImage(root, spool, environment, fds.output, conversion.maxBytes);
}

async function applyLayers({ layers }: LayeredImage, spool: Spool, limits: Limits, findProgram: FindProgram) {
  const root = new Tree(new Budget(limits), true);
  for (const { file, digest } of layers) {
    const hash = createHash('sha256');
    const hashed = async function* () {
      for await (const chunk of decompress(spool.chunks(file), findProgram)) {
        hash.update(chunk);
        yield chunk;
      }
    };
    await readTar(hashed(), root, spool);
    if (`sha256:${hash.digest('hex')}` !== digest) throw damaged('a layer does not match its digest');
  }
  return root;
}

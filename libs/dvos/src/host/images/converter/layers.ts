/** Finds the layers and the configuration in an OCI layout or a `docker save` archive. */

import { createHash } from 'node:crypto';
import { msg } from '@drvs/contracts';
import { z } from 'zod';
import {
  ARCHITECTURE,
  type Descriptor,
  MAX_DOCUMENT_BYTES,
  MAX_LAYERS,
  notOneImage,
  otherPlatform,
  parseDocument,
  resolveManifest,
} from '../manifests.js';
import { damaged, refusal, shown } from './budget.js';
import type { Spool } from './spool.js';
import type { File, Tree } from './tree.js';

const Variable = z
  .string()
  .max(32_768)
  .regex(/^[^=\0]+=[^\0]*$/);
const Configuration = z.object({
  os: z.string(),
  architecture: z.string(),
  config: z.object({ Env: z.array(Variable).max(500).nullish() }).nullish(),
  rootfs: z.object({ diff_ids: z.array(z.string()).nullish() }),
});
const DockerManifest = z.array(z.object({ Config: z.string(), Layers: z.array(z.string()).max(MAX_LAYERS) }));

export interface LayeredImage {
  environment: string[];
  /** `digest` is that of the uncompressed layer. */
  layers: { file: File; digest: string }[];
}

/** Null for a root tarball. */
export async function layeredImageIn(archive: Tree, spool: Spool): Promise<LayeredImage | null> {
  const fileAt = (path: string): File => {
    const node = archive.find(path);
    if (node?.type === 'file') return node;
    throw damaged(`${shown(path)} is missing`);
  };
  const textOf = (file: File): string => {
    if (file.size > MAX_DOCUMENT_BYTES)
      throw refusal(msg`one of the image's JSON documents is larger than 4 MiB`);
    return spool.read(file, file.size).toString();
  };
  const blobOf = ({ digest }: Descriptor): File => {
    const file = fileAt(`blobs/${digest.replace(':', '/')}`);
    const hash = createHash('sha256');
    for (const chunk of spool.chunks(file)) hash.update(chunk);
    if (`sha256:${hash.digest('hex')}` === digest) return file;
    throw damaged(`the blob ${digest} does not match its digest`);
  };
  if (archive.find('usr') || archive.find('bin')) return null;
  // Recent versions of Docker write both formats, and only their own is sure to be complete.
  if (archive.find('manifest.json')) {
    const images = parseDocument(DockerManifest, textOf(fileAt('manifest.json')), 'manifest.json');
    if (images.length !== 1) throw notOneImage(images.length);
    return imageOf(textOf(fileAt(images[0]!.Config)), images[0]!.Layers.map(fileAt));
  }
  if (!archive.find('oci-layout')) return null;
  const { config, layers } = await resolveManifest(textOf(fileAt('index.json')), (one) =>
    textOf(blobOf(one)),
  );
  return imageOf(textOf(blobOf(config)), layers.map(blobOf));
}

function imageOf(configuration: string, files: File[]): LayeredImage {
  const { os, architecture, config, rootfs } = parseDocument(Configuration, configuration, 'configuration');
  if (os !== 'linux' || architecture !== ARCHITECTURE) throw otherPlatform(`${os}/${architecture}`);
  const digests = rootfs.diff_ids ?? [];
  if (digests.length !== files.length) throw damaged(`it has ${files.length} of ${digests.length} layers`);
  return {
    environment: config?.Env ?? [],
    layers: files.map((file, at) => ({ file, digest: digests[at]! })),
  };
}

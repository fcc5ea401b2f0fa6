// Archives of images, well formed or hostile, made in memory.
import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { ARCHITECTURE } from '../../libs/dvos/src/host/images/manifests.js';

export const digestOf = (bytes) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

/** By name: a file's content, or the fields of a header (with `content`). */
export function tarOf(entries): Promise<Buffer> {
  const tar = pack();
  for (const [name, entry] of Array.isArray(entries) ? entries : Object.entries(entries)) {
    const { content, ...header } =
      typeof entry === 'string' || Buffer.isBuffer(entry) ? { content: entry } : entry;
    tar.entry({ name, mtime: new Date(1e12), ...header }, content);
  }
  tar.finalize();
  return buffer(tar);
}

export const symlink = (linkname: string) => ({ type: 'symlink', linkname });

const configurationOf = (layers: Buffer[], more) =>
  JSON.stringify({
    os: 'linux',
    architecture: ARCHITECTURE,
    rootfs: { type: 'layers', diff_ids: layers.map(digestOf) },
    ...more,
  });

/** The files of an OCI layout. @param more fields of its configuration */
export function ociLayout(layers: Buffer[], more = {}, compress = gzipSync): Record<string, string | Buffer> {
  const files = { 'oci-layout': '{"imageLayoutVersion":"1.0.0"}' };
  const blob = (kind: string, content) => {
    files[`blobs/${digestOf(content).replace(':', '/')}`] = content;
    return {
      mediaType: `application/vnd.oci.image.${kind}`,
      digest: digestOf(content),
      size: Buffer.byteLength(content),
    };
  };
  const manifest = JSON.stringify({
    schemaVersion: 2,
    config: blob('config.v1+json', configurationOf(layers, more)),
    layers: layers.map((layer) => blob('layer.v1.tar+gzip', compress(layer))),
  });
  files['index.json'] = JSON.stringify({ schemaVersion: 2, manifests: [blob('manifest.v1+json', manifest)] });
  return files;
}

/** The files of a `docker save` archive. */
export function dockerSave(layers: Buffer[], more = {}): Record<string, string | Buffer> {
  const files = Object.fromEntries(layers.map((layer, at) => [`${at}/layer.tar`, layer]));
  return {
    ...files,
    'config.json': configurationOf(layers, more),
    'manifest.json': JSON.stringify([{ Config: 'config.json', Layers: Object.keys(files) }]),
  };
}

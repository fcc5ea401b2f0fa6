// A channel named conda-forge on loopback, with packages of a few bytes.
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { tarOf } from './image-archives.js';

/** @param packages each with a name, and optionally a version, dependencies, and files by path */
export async function startCondaChannel(packages) {
  const archives = new Map();
  const records = {};
  for (const { name, version = '1', depends = [], files = {} } of packages) {
    const index = { name, version, build: '0', build_number: 0, depends, subdir: 'noarch' };
    const paths = Object.entries(files).map(([path, content]) => ({
      _path: path,
      path_type: 'hardlink',
      size_in_bytes: Buffer.byteLength(content),
    }));
    // The installer detects the compression from the bytes, so a plain tar will do.
    const archive = await tarOf({
      'info/index.json': JSON.stringify(index),
      'info/paths.json': JSON.stringify({ paths_version: 1, paths }),
      ...Object.fromEntries(Object.entries(files).map(([path, content]) => [path, { content, mode: 0o755 }])),
    });
    const file = `${name}-${version}-0.tar.bz2`;
    archives.set(`/conda-forge/noarch/${file}`, archive);
    records[file] = {
      ...index,
      size: archive.length,
      sha256: hash('sha256', archive),
      md5: hash('md5', archive),
    };
  }
  const server = createServer(({ url }, response) => {
    const subdir = /^\/conda-forge\/([\w-]+)\/repodata\.json$/.exec(url)?.[1];
    const index =
      subdir && JSON.stringify({ info: { subdir }, packages: subdir === 'noarch' ? records : {} });
    if (archives.has(url) && channel.downloads === 'hang') return channel.hanging++;
    const body = index ?? (channel.downloads === 'work' ? archives.get(url) : undefined);
    response.writeHead(body === undefined ? 404 : 200).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const channel = {
    /** For the process that runs micromamba. */
    variables: { MAMBA_CHANNEL_ALIAS: `http://127.0.0.1:${server.address().port}` },
    /** `work`, `fail` or `hang`. The index is always served. */
    downloads: 'work',
    /** How many downloads got no response. */
    hanging: 0,
    stop: () => server.close().closeAllConnections(),
  };
  return channel;
}

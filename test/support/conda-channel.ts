// Channels of conda and an index of pip on loopback, with packages of a few bytes.
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { gzipSync } from 'node:zlib';
import { tarOf } from './image-archives.js';

/** Builds a wheel of the files beside it, after the package's own code. */
const backendOf = ({ name, version, requires = [], code = '' }) => `import zipfile
${code}
def build_wheel(folder, config_settings=None, metadata_directory=None):
    stem = '${name}-${version}'
    with zipfile.ZipFile(f'{folder}/{stem}-py3-none-any.whl', 'w') as wheel:
        wheel.write('${name}.py')
        wheel.writestr(stem + '.dist-info/METADATA', 'Metadata-Version: 2.1\\nName: ${name}\\nVersion: ${version}\\n${requires.map((each) => `Requires-Dist: ${each}\\n`).join('')}')
        wheel.writestr(stem + '.dist-info/WHEEL', 'Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n')
        wheel.writestr(stem + '.dist-info/RECORD', '')
    return stem + '-py3-none-any.whl'
`;

/**
 * @param packages each with a name, and optionally a version, a build, a channel, dependencies, and files by path
 */
export async function startCondaChannel(packages) {
  const archives = new Map();
  const records = {};
  const pipFiles = [];
  for (const {
    name,
    version = '1',
    build = '0',
    channel = 'conda-forge',
    depends = [],
    files = {},
  } of packages) {
    const index = { name, version, build, build_number: 0, depends, subdir: 'noarch' };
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
    const file = `${name}-${version}-${build}.tar.bz2`;
    archives.set(`/${channel}/noarch/${file}`, archive);
    records[channel] ??= {};
    records[channel][file] = {
      ...index,
      size: archive.length,
      sha256: hash('sha256', archive),
      md5: hash('md5', archive),
    };
  }
  const server = createServer(({ url }, response) => {
    const project = /^\/simple\/([\w-]+)\/$/.exec(url)?.[1];
    if (project) {
      const links = pipFiles
        .filter((file) => file.startsWith(`${project}-`))
        .map((file) => `<a href="/${file}">${file}</a>`);
      return response.writeHead(200, { 'content-type': 'text/html' }).end(`<!DOCTYPE html>${links.join('')}`);
    }
    const [, name, subdir] = /^\/([\w-]+)\/([\w-]+)\/repodata\.json$/.exec(url) ?? [];
    const index =
      subdir && JSON.stringify({ info: { subdir }, packages: subdir === 'noarch' ? records[name] : {} });
    if (archives.has(url) && channel.downloads === 'hang') return channel.hanging++;
    const body = index ?? (channel.downloads === 'work' ? archives.get(url) : undefined);
    response.writeHead(body === undefined ? 404 : 200).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const channel = {
    /** For the process that runs micromamba. */
    variables: { MAMBA_CHANNEL_ALIAS: `http://127.0.0.1:${server.address().port}` },
    pipIndex: `http://127.0.0.1:${server.address().port}/simple`,
    /** Adds a source release, whose module has its `version`. Its build runs `code`. @returns the option of pip with its hash */
    async publish(release) {
      const stem = `${release.name}-${release.version}`;
      const files = {
        [`${stem}/pyproject.toml`]:
          '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n',
        [`${stem}/backend.py`]: backendOf(release),
        [`${stem}/${release.name}.py`]: `version = '${release.version}'\n`,
      };
      archives.set(`/${stem}.tar.gz`, gzipSync(await tarOf(files)));
      pipFiles.push(`${stem}.tar.gz`);
      return `--hash=sha256:${hash('sha256', archives.get(`/${stem}.tar.gz`))}`;
    },
    /** The line of `conda list --explicit --md5` for a file of conda-forge. */
    explicit: (file: string): string =>
      `${channel.variables.MAMBA_CHANNEL_ALIAS}/conda-forge/noarch/${file}#${records['conda-forge'][file].md5}`,
    /** `work`, `fail` or `hang`. The index is always served. */
    downloads: 'work',
    /** How many downloads got no response. */
    hanging: 0,
    stop: () => server.close().closeAllConnections(),
  };
  return channel;
}

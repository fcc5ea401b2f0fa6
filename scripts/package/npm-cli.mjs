// The package @drvs/cli: the command line alone. The build leaves it beside the bundle, where the API serves it from.
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { CLI_PACKAGE, manifestOf, withImports } from './runtime.mjs';

const root = join(import.meta.dirname, '../..');
/** The time that npm gives all files, so that the same contents make the same archive. */
const MODIFIED_AT = new Date('1985-10-26T08:15:00Z');

/** Written without npm, which would add a second to every build of the command line. */
export async function packCommandLine() {
  const { version, license, engines } = await manifestOf('.');
  const { name, description, type, bin } = await manifestOf('apps/cli');
  const archive = pack();
  const add = (path, content) =>
    archive.entry(
      { name: `package/${path}`, mode: path === 'dist/main.js' ? 0o755 : 0o644, mtime: MODIFIED_AT },
      content,
    );
  add('package.json', JSON.stringify({ name, version, description, license, type, engines, bin }, null, 2));
  add('LICENSE', await readFile(join(root, 'LICENSE')));
  for (const path of await withImports(['apps/cli/dist/main.js']))
    add(relative('apps/cli', path), await readFile(join(root, path)));
  archive.finalize();
  const target = join(root, CLI_PACKAGE);
  await writeFile(`${target}.part`, gzipSync(await buffer(archive)));
  await rename(`${target}.part`, target);
}

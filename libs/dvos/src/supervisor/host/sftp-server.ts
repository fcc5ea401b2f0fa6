/**
 * Copies OpenSSH's sftp-server into the storage pool with its loader and libraries. It then runs in any image, and a running
 * server finds the same files on every node. A copy is named after its contents and never changes.
 */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import { fromDebian, isComplete, programsFolder, reasonOf } from '@drvs/drvmm-core/host';
import { execute } from '../../host/programs.js';
import { initProgramFolder, sftpPreloadFolder } from './init-program.js';

const PACKAGE = 'openssh-sftp-server';
const DEBIAN_PATH = '/usr/lib/openssh/sftp-server';
/** On Debian, Red Hat, SUSE and Arch. */
const HOST_PATHS = [
  DEBIAN_PATH,
  '/usr/libexec/openssh/sftp-server',
  '/usr/libexec/ssh/sftp-server',
  '/usr/lib/ssh/sftp-server',
];
/** $1: the folder; $2: a draft beside it; then pairs of a name and its source. The first node to finish wins. */
const COPY_ONCE = `folder=$1 draft=$2; shift 2
[ -d "$folder" ] && exit
trap 'rm -rf "$draft"' EXIT
umask 022; mkdir -p "$draft" || exit
while [ $# -gt 0 ]; do install -m 755 "$2" "$draft/$1" || exit; shift 2; done
sync "$draft"/* "$draft" && mv -T "$draft" "$folder" || [ -d "$folder" ]`;

/** @param store the pool's folder of applications. @returns the name of the copy in that folder */
export async function installSftpServer(store: string): Promise<{ name: string }> {
  try {
    const files = Object.entries(await sftpServerFiles());
    const hash = createHash('sha256');
    for (const [name, source] of files) hash.update(name).update(await readFile(source));
    const name = `sftp-${hash.digest('hex').slice(0, 16)}`;
    const draft = join(store, `.${name}.${randomUUID()}.part`);
    await execute('sh', ['-c', COPY_ONCE, 'sh', join(store, name), draft, ...files.flat()]);
    return { name };
  } catch (error) {
    throw new DrvsError('StateConflict', msg`the SFTP server could not be installed: ${reasonOf(error)}`, {
      hint: 'Ask an administrator to install OpenSSH’s sftp-server on the nodes, and to check the storage pool.',
      cause: error,
    });
  }
}

/** Fetches and compiles what the node lacks. @returns each file's path on this node, by its name in a copy */
export async function sftpServerFiles(): Promise<Record<string, string>> {
  const server = HOST_PATHS.find((path) => existsSync(path)) ?? (await fetchServer());
  const linked = await execute('ldd', [server]);
  const [, missing] = /(\S+)(?: =>)? not found/.exec(linked) ?? [];
  if (missing) throw new Error(`${server} needs ${missing}`);
  const files: Record<string, string> = {
    'sftp-server': server,
    'preload.so': join(await sftpPreloadFolder(), 'preload.so'),
    'df-preload.so': join(await initProgramFolder(), 'df-preload.so'),
  };
  for (const [, name, path] of linked.matchAll(/^\s*(?:(\S+) => )?(\/\S+) \(0x/gm)) {
    if (/\/ld[^/]*$/.test(path!)) files['ld.so'] = path!;
    else if (name) files[name] = path!;
  }
  return files;
}

async function fetchServer(): Promise<string> {
  const root = join(programsFolder(), `${PACKAGE}-debian`);
  if (!isComplete(root) && (await fromDebian(root, PACKAGE, 'sftp-server', () => {})) === null)
    throw new Error('the node has no sftp-server, and no apt to fetch it with');
  return join(root, DEBIAN_PATH);
}

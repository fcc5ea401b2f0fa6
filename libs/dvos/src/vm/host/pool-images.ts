/** The read-only disks in the storage pool. */

import { createHash, randomUUID } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ApplicationName, DrvsError, msg, type Verdict, verdictOf } from '@drvs/contracts';
import {
  debianMirror,
  debianSecurityMirror,
  installOnce,
  isComplete,
  programsFolder,
  reasonOf,
} from '@drvs/drvmm-core/host';
import { startChild } from '../../host/images/child.js';
import { hexOf } from '../../host/images/image-pool.js';
import { runOnPool, unlessHung } from '../../host/pool/pool-command.js';
import { addGeneration, currentGeneration } from '../../host/program-generations.js';
import { execute, hostEnvironment, program } from '../../host/programs.js';
import { installApplication } from '../../supervisor/host/application-store.js';
import { SOURCES } from '../../supervisor/host/init-program.js';

const DEFAULT_IMAGE = 'default.qcow2';
const MAX_IMAGE_AGE_MS = 90 * 86_400_000;
const BUILD_TIMEOUT_MS = 30 * 60_000;
/** $1: the target; $2: a unique name; $3: a script that writes "$draft". The first node to finish wins. */
const CREATE_ONCE = `[ -e "$1" ] && exit; draft=$1.$2.part; trap 'rm -f "$draft"' EXIT
mkdir -p -m 700 "$(dirname "$1")" && eval "$3" && chmod 444 "$draft" && sync "$draft" || exit
ln "$draft" "$1" 2>/dev/null || [ -e "$1" ]`;

async function createOnce(path: string, script: string, source: string): Promise<void> {
  await execute('sh', ['-c', CREATE_ONCE, 'sh', path, randomUUID(), script, source], {
    timeoutMs: BUILD_TIMEOUT_MS,
  });
}

const existsInPool = async (path: string): Promise<boolean> =>
  (await unlessHung(path, runOnPool('[ -e "$1" ]', path))).code === 0;

const buildScript = (): Promise<string> => readFile(join(SOURCES, 'vm/build-image.sh'), 'utf8');

async function buildBase(packages: readonly string[]): Promise<string> {
  const hash = createHash('sha256')
    .update((await buildScript()) + packages)
    .digest('hex');
  return join(programsFolder(), `guest-image-${hash.slice(0, 16)}`);
}

/** @param packages Debian's, besides the usual ones. @returns the path of a qcow2 file on this node */
export async function buildDebianImage(packages: readonly string[] = []): Promise<string> {
  return buildInto(currentGeneration(await buildBase(packages)), packages);
}

async function buildInto(folder: string, packages: readonly string[]): Promise<string> {
  const script = await buildScript();
  await installOnce(folder, async () => {
    const args = [
      await program('mmdebstrap'),
      await program('qemu-img'),
      await debianMirror(),
      packages.join(),
      (await debianSecurityMirror()) ?? '',
    ];
    await mkdir(folder, { mode: 0o755 });
    const command = ['--mount', '--pid', '--kill-child', '--mount-proc', 'sh', '-c', script, 'sh', ...args];
    // The node's proxy settings apply.
    await startChild('unshare', command, {
      cwd: folder,
      env: { ...process.env, ...hostEnvironment() },
      timeout: BUILD_TIMEOUT_MS,
    }).done;
  }).catch(refuseBuild);
  return join(folder, 'image.qcow2');
}

function refuseBuild(error: unknown): never {
  throw new DrvsError('StateConflict', msg`the default image of guests cannot be built: ${reasonOf(error)}`, {
    hint: 'Copy the output of `drvs-agent fetch-programs vm` from a Debian machine, or import a cloud image (`drvs image import`).',
  });
}

/** @throws DrvsError at once on a node, such as one with Ubuntu, that neither has the image nor could build it */
export async function requireDefaultImageSource(images: string): Promise<void> {
  if (isComplete(currentGeneration(await buildBase([]))) || (await existsInPool(join(images, DEFAULT_IMAGE))))
    return;
  await debianMirror().catch(refuseBuild);
}

const defaultImageOf = (drvmFolder: string): string => join(drvmFolder, '../../images', DEFAULT_IMAGE);

/** The image's apt sources are kept beside it, with the time of its build. */
const copySources = (image: string): string =>
  `cp --preserve=timestamps "$(dirname "${image}")/sources" "$1.sources"`;

export async function ensureDefaultImage(drvmFolder: string): Promise<void> {
  const path = defaultImageOf(drvmFolder);
  if (await existsInPool(path)) return;
  const image = await buildDebianImage();
  await createOnce(path, `cp "$4" "$draft" && ${copySources('$4')}`, image);
}

/** Builds the image from today's packages. @returns what has happened */
export async function refreshDefaultImage(images: string): Promise<string> {
  if (!(await existsInPool(join(images, DEFAULT_IMAGE))))
    return 'the default guest image is built when it is first needed';
  if ((await debianSecurityMirror()) === undefined)
    throw new DrvsError('StateConflict', "the node's apt sources lack Debian's security archive");
  await addGeneration(await buildBase([]), (folder) => buildInto(folder, []).then(() => true));
  await replaceDefaultImage(images, await buildDebianImage());
  return 'the default guest image was rebuilt; existing DRVMs keep theirs';
}

/** A rename leaves the former file to the DRVMs that have pinned it. */
export async function replaceDefaultImage(images: string, image: string): Promise<void> {
  const script = `draft=$1.$2.part; trap 'rm -f "$draft"' EXIT
cp "$3" "$draft" && chmod 444 "$draft" && sync "$draft" && mv -f "$draft" "$1" && ${copySources('$3')}`;
  await execute('sh', ['-c', script, 'sh', join(images, DEFAULT_IMAGE), randomUUID(), image], {
    timeoutMs: BUILD_TIMEOUT_MS,
  });
}

/** Undefined while the pool has no default image. */
export async function diagnoseDefaultImage(images: string): Promise<Verdict | undefined> {
  const path = join(images, DEFAULT_IMAGE);
  if (!(await existsInPool(path))) return undefined;
  const script = 'grep -q -e "-security " "$1.sources" && stat -c %Y "$1.sources"';
  const { code, output } = await unlessHung(path, runOnPool(script, path));
  const remedy = msg`Run \`drvs node refresh\`. Existing guests update themselves with apt: docs/using/vm.md.`;
  if (code !== 0)
    return verdictOf('warning', msg`the default guest image lacks Debian's security updates`, remedy);
  const builtAt = new Date(Number(output) * 1_000);
  const detail = msg`the default guest image has the security updates of ${builtAt.toISOString().slice(0, 10)}`;
  return Date.now() - builtAt.getTime() > MAX_IMAGE_AGE_MS
    ? verdictOf('warning', detail, remedy)
    : verdictOf('ok', detail);
}

/** An overlay is garbage on any other image, so the DRVM keeps a hard link to its own. */
export async function pinImage(drvmFolder: string, digest: string | null): Promise<void> {
  const prefix =
    digest === null ? defaultImageOf(drvmFolder) : join(drvmFolder, '../../images', hexOf(digest));
  const script = 'ln "$(ls -t "$4" "$4".*.tar 2>/dev/null | head -n 1)" "$draft"';
  await createOnce(join(drvmFolder, 'image'), script, prefix).catch((error: unknown) => {
    throw new DrvsError('StateConflict', msg`its image cannot be used: ${reasonOf(error)}`, {
      hint: 'Check that the storage pool has it (`drvs doctor`).',
    });
  });
}

export async function packApplication(store: string, name: ApplicationName): Promise<void> {
  await installApplication(store, name);
  const script = `files=$(find "$4" | wc -l) kib=$(du -sk --apparent-size "$4" | cut -f1)
mke2fs -q -t ext4 -b 4096 -O ^has_journal -N $((files + 1000)) -d "$4" "$draft" $((kib + 5 * files + 65536))k`;
  await createOnce(join(store, `${name}.img`), script, join(store, name));
}

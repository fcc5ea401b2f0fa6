/** The root of a task that `apptainer` has started: a generated folder on top of the image. */

import { lstatSync, symlinkSync } from 'node:fs';
import { dirname, join, normalize, relative } from 'node:path';
import { DrvsError, msg, siteFolderPath, type TaskContainer } from '@drvs/contracts';
import { makePublicFolder, writeReadable } from '../public-files.js';
import type { SiteAccount } from '../site-accounts.js';
import type { SliceResources } from '../slice-resources.js';
import type { Task } from '../task.js';
import { generateRoot, isReservedPath } from '../task-root.js';

/** The command reads the scripts in this folder in the order of their names (apptainer/command.ts). */
const VARIABLES_FOLDER = '.singularity.d/env';

const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

const exportsOf = (variables: readonly string[]): string =>
  variables
    .filter((variable) => /^[A-Za-z_]\w*=/.test(variable))
    .map((variable) => `export ${quoted(variable)}\n`)
    .join('');

export async function mountContainer(
  slice: SliceResources,
  task: Task,
  image: string,
  {
    folders,
    gpus,
    site,
  }: { folders: readonly string[]; gpus: readonly string[] | 'all'; site?: SiteAccount },
): ReturnType<SliceResources['ensure']> {
  const { pid, container, account } = task.identity;
  const root = join(task.bundle, 'root');
  await generateRoot(root, image, account !== undefined);
  makePublicFolder(join(root, VARIABLES_FOLDER));
  const variables = (name: string, list: readonly string[]): void =>
    writeReadable(join(root, VARIABLES_FOLDER, name), exportsOf(list));
  variables(
    '10-drvs.sh',
    container!.kind === 'image' ? await slice.node.images.environmentOf(container!.digest) : [],
  );
  variables('99-drvs-gpus.sh', []);
  addBinds(root, image, container!.binds, [...folders.map(siteFolderPath), ...(site ? [site.home] : [])]);
  const mounts = await slice.ensure(folders, gpus, { site, container: { pid, root, image } });
  variables('99-drvs-gpus.sh', mounts.environment ?? []);
  return mounts;
}

/** Root creates folders in `root` afterwards, so no link may lie on the way to one. @param taken the paths of those folders */
function addBinds(
  root: string,
  image: string,
  binds: TaskContainer['binds'],
  taken: readonly string[],
): void {
  const isWithin = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);
  const others = [...taken, '/var/tmp', `/${VARIABLES_FOLDER}`];
  for (const { source, destination } of binds) {
    const ancestors = [...destination.matchAll(/(?<=.)\//g)].map(({ index }) => destination.slice(0, index));
    const isFree =
      destination === normalize(destination) &&
      !destination.endsWith('/') &&
      !isReservedPath(destination) &&
      !others.some((other) => isWithin(other, destination) || isWithin(destination, other)) &&
      !ancestors.some((folder) =>
        lstatSync(join(image, folder), { throwIfNoEntry: false })?.isSymbolicLink(),
      );
    if (!isFree)
      throw new DrvsError('InvalidInput', msg`nothing can be bound at ${destination}`, {
        hint: 'Choose a path outside /home, /tmp, /etc, the site’s folders, the other binds and the image’s links.',
      });
    makePublicFolder(join(root, dirname(destination)));
    symlinkSync(relative(dirname(destination), source) || '.', join(root, destination));
    others.push(destination);
  }
}

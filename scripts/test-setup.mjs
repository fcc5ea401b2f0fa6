// Installs the outside programs that tests need: Debian's packages as root, else conda-forge's into .cache.
import { spawn, spawnSync } from 'node:child_process';
import { environmentOf, isInstalled, REQUIREMENTS } from '../test/support/installed-programs.ts';

/** @type {(command: string) => boolean} */
const exists = (command) => spawnSync(command, ['--version'], { stdio: 'ignore' }).status === 0;

/** @type {(names: string[]) => string[]} */
const missingOf = (names) => names.filter((name) => !isInstalled(name));

/** @type {(names: string[]) => string[]} */
const debianPackages = (names) => names.flatMap((name) => REQUIREMENTS[name].debian ?? []);

/** @type {(name: string) => string[]} */
const condaArguments = (name) => [
  ...['create', '--yes', '--quiet', '-p', environmentOf(name), '--override-channels', '-c', 'conda-forge'],
  ...REQUIREMENTS[name].conda,
];

/** @type {(command: string, args: string[]) => Promise<void>} */
function install(command, args) {
  console.error([command, ...args].join(' '));
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const child = spawn(command, args, { stdio: ['ignore', 'ignore', 'inherit'], env });
  // A failure shows as a requirement that is still missing.
  return new Promise((resolve) => child.once('error', resolve).once('close', resolve));
}

/** @type {(isLab: boolean) => string[]} */
export const allRequirements = (isLab) =>
  Object.keys(REQUIREMENTS).filter((name) => isLab || !REQUIREMENTS[name].labOnly);

/** @type {(names: string[]) => Promise<string[]>} returns the requirements that are still missing */
export async function installRequirements(names) {
  const missing = missingOf(names);
  const packages = debianPackages(missing);
  if (packages.length > 0 && process.getuid() === 0 && exists('apt-get')) {
    await install('apt-get', ['update', '-qq']);
    // A CI machine is discarded, so dpkg need not sync each file.
    const options = process.env.CI ? ['-o', 'Dpkg::Options::=--force-unsafe-io'] : [];
    await install('apt-get', ['install', '-y', '-qq', '--no-install-recommends', ...options, ...packages]);
  }
  for (const name of missingOf(missing).filter((name) => REQUIREMENTS[name].conda)) {
    const conda = ['micromamba', 'mamba', 'conda'].find(exists);
    if (conda) await install(conda, condaArguments(name));
  }
  return missingOf(missing);
}

/** @type {(names: string[]) => string} the shell line that installs these requirements */
export function installLine(names) {
  const packages = debianPackages(names);
  return [
    ...(packages.length > 0 ? [`sudo apt-get install ${packages.join(' ')}`] : []),
    ...names
      .filter((name) => !REQUIREMENTS[name].debian)
      .map((name) => REQUIREMENTS[name].command ?? `micromamba ${condaArguments(name).join(' ')}`),
  ].join(' && ');
}

/** `apptainer exec|run|shell`: reads the command line, and has the guest run the command in a container. */

import { resolve } from 'node:path/posix';
import { type ContainerBind, MAX_CONTAINER_BINDS } from '@drvs/contracts';
import { JobError } from '../jobs/job-error.js';
import { setAll } from '../jobs/running/actions.js';
import type { GuestInvocation, SlurmCommand } from '../slurm/invocation.js';
import { EarlyOutput, OptionReader, type Options, optionsOf } from '../slurm/options.js';
import { type ImageSource, startContainer } from './container-start.js';
import { ENTRY_SHELL, entryScript } from './entry-script.js';
import { readEnvFile } from './env-file.js';

/** The release whose options and variables this follows. */
const VERSION = '1.4.5';
const SUBCOMMANDS = ['exec', 'run', 'shell'];
/** `LD_LIBRARY_PATH` names folders of the caller's image. */
const NOT_PASSED = /^(LD_LIBRARY_PATH|(APPTAINER|SINGULARITY)(ENV)?_.*)$/;
/** As in Apptainer, any other current directory is bound. */
const NOT_BOUND = /^\/(bin|etc|lib|lib64|mnt|opt|sbin|usr|var|(dev|proc|sys|\.drvs)(\/.*)?)?$/;
/** Without the last ones, programs would size themselves for the whole node. */
const KEPT_WHEN_CLEAN =
  /^(TERM|USER|LOGNAME|(https?|no|all|ftp)_proxy|DRVS_SHARE|(OMP|RAYON)_NUM_THREADS|GOMAXPROCS)$/i;

const ACCEPTED =
  'bind|B= cleanenv|e env= env-file= home|H= no-home pwd|cwd= shell|s= nv rocm pid|p ipc|i uts userns|u no-privs no-init no-eval no-umask unsquash disable-cache quiet|q silent';
const REFUSED =
  'contain|c containall|C compat writable|w writable-tmpfs overlay|o= fakeroot|f mount= scratch|S= workdir|W= net|n network= hostname= app= no-mount= fusemount= add-caps= keep-privs security= cpus= memory= sharens nvccli';
/** `APPTAINER_NO_HOME` stands for `--no-home`. These options have other variables, or none that acts alone. */
const OPTION_VARIABLES: Record<string, string[]> = {
  bind: ['BIND', 'BINDPATH'],
  pwd: ['PWD', 'CWD'],
  overlay: ['OVERLAY', 'OVERLAYIMAGE'],
  scratch: ['SCRATCH', 'SCRATCHDIR'],
  app: ['APP', 'APPNAME'],
  env: [],
  workdir: [],
  network: [],
  cpus: [],
};

const reader = new OptionReader(
  'apptainer exec|run|shell [OPTION...] FILE.sif|drvs://IMAGE [COMMAND...]',
  ACCEPTED,
  {
    refused: REFUSED,
    repeated: ['bind', 'env', 'env-file'],
    endsAtOperand: true,
    product: { name: 'Apptainer', version: `apptainer version ${VERSION}` },
  },
);

const refusal = (message: string, hint?: string): JobError => new JobError(message, { hint });

export const apptainer: SlurmCommand = async (deps, invocation) => {
  const { name, env, cwd } = invocation;
  const [subcommand, args] = readSubcommand(invocation);
  const {
    options,
    operands: [image, ...words],
  } = reader.read([...optionsIn(env), ...args]);
  if (image === undefined || (subcommand === 'exec' && words.length === 0))
    throw refusal(
      `usage: ${name} ${subcommand} [OPTION...] IMAGE${subcommand === 'exec' ? ' COMMAND...' : ''}`,
    );
  if (env.DRVS_CONTAINER !== undefined) throw refusal('a container cannot start another container');
  const source = sourceOf(image, cwd);
  const binds = await bindsOf(invocation, options);
  const variables = await variablesOf(invocation, options);
  const preload = await startContainer(deps, deps.table.known(invocation.pid), {
    source,
    binds,
    name: `drvs-container-${invocation.token}`,
    hasOwnIpc: options.has('ipc'),
  });
  const changes = changesTo(env, options.has('cleanenv'));
  const script = entryScript({
    subcommand,
    options,
    image: 'path' in source ? source.path : image,
    directory: resolve(cwd, options.get('pwd') ?? '.'),
    home: homeIn(options, cwd) ?? env.HOME ?? '/',
    variables,
    preloads: preload ? [changes.LD_PRELOAD ?? '', preload] : undefined,
  });
  return [
    ...setAll({ ...changes, DRVS_CONTAINER: subcommand }),
    ...(options.has('pid') ? ['supervise'] : []),
    ...['in-container', String(words.length), ...ENTRY_SHELL, script, name],
  ];
};

/** The interpreter that the first line of a SIF file names. */
export const runSif: SlurmCommand = (deps, invocation) =>
  apptainer(deps, { ...invocation, name: 'apptainer', args: ['run', ...invocation.args] });

function readSubcommand({ name, args }: GuestInvocation): [string, readonly string[]] {
  const at = args.findIndex((word) => !/^(-[qsvd]|--(quiet|silent|verbose|debug|nocolor))$/.test(word));
  const word = args[at] ?? '--help';
  if (word === '--version') throw new EarlyOutput(`apptainer version ${VERSION}\n`);
  if (word === 'version') throw new EarlyOutput(`${VERSION}\n`);
  if (['help', '--help', '-h'].includes(word)) return ['exec', ['--help']];
  if (SUBCOMMANDS.includes(word)) return [word, args.slice(at + 1)];
  throw refusal(
    `${name} ${word} is not supported by DRVS, which has exec, run and shell`,
    'Build or pull the SIF file elsewhere and copy it here, or use `drvs image`.',
  );
}

function optionsIn(env: GuestInvocation['env']): string[] {
  return optionsOf(`${ACCEPTED} ${REFUSED}`).flatMap(({ name, value }) =>
    (OPTION_VARIABLES[name] ?? [name.toUpperCase().replaceAll('-', '_')]).flatMap((key) => {
      const given = env[`APPTAINER_${key}`] ?? env[`SINGULARITY_${key}`];
      if (!given) return [];
      return value !== 'none' ? `--${name}=${given}` : /^(0|f|false)$/i.test(given) ? [] : `--${name}`;
    }),
  );
}

function sourceOf(image: string, cwd: string): ImageSource {
  const [, scheme, rest] = /^([a-z-]+):\/\/(.*)$/s.exec(image) ?? [];
  if (scheme === undefined) return { path: resolve(cwd, image) };
  if (scheme === 'drvs') return { image: rest! };
  throw refusal(
    `${scheme}:// is not supported by DRVS`,
    'Get the image with `drvs image pull`, and name it as drvs://NAME.',
  );
}

async function bindsOf(
  { cwd, isFolder, contains }: GuestInvocation,
  options: Options,
): Promise<ContainerBind[]> {
  const lists = [options.get('bind'), options.get('home')];
  const given = new Set(lists.flatMap((list) => list?.split(',') ?? []).filter(Boolean));
  if (given.size > MAX_CONTAINER_BINDS) throw refusal(`more than ${MAX_CONTAINER_BINDS} binds`);
  const binds = new Map<string, ContainerBind>();
  for (const bind of given) {
    const [from = '', to, mode = 'rw'] = bind.split(':');
    const [source, destination] = [resolve(cwd, from), resolve(cwd, to || from)];
    if (mode !== 'rw' && mode !== 'ro')
      throw refusal(`the bind option ${mode} is not supported by DRVS for ${source}`);
    const isSourceFolder = await isFolder(source);
    if (!isSourceFolder && !source.startsWith('/dev/') && !contains(source, ''))
      throw refusal(`the bind source ${source} does not exist`);
    binds.set(destination, { source, destination, isFolder: isSourceFolder, isReadOnly: mode === 'ro' });
  }
  const isCovered = binds.keys().some((destination) => `${cwd}/`.startsWith(`${destination}/`));
  if (!isCovered && !NOT_BOUND.test(cwd) && binds.size < MAX_CONTAINER_BINDS)
    binds.set(cwd, { source: cwd, destination: cwd, isFolder: true, isReadOnly: false });
  return [...binds.values()];
}

/** `--no-home` keeps programs from finding the settings and packages in the home. */
function homeIn(options: Options, cwd: string): string | undefined {
  const home = options.get('home')?.split(':').at(-1);
  return home === undefined ? (options.has('no-home') ? '/tmp' : undefined) : resolve(cwd, home);
}

/** In rising order of rank. */
async function variablesOf({ env, read }: GuestInvocation, options: Options): Promise<string[]> {
  const prefixed = ['SINGULARITYENV_', 'APPTAINERENV_'].flatMap((prefix) =>
    Object.entries(env).flatMap(([name, value]) =>
      name.startsWith(prefix) ? `${name.slice(prefix.length)}=${value}` : [],
    ),
  );
  const listed: string[] = [];
  for (const path of options.get('env-file')?.split(',') ?? []) {
    const file = await read(path);
    if (!file) throw refusal(`${path} cannot be read`);
    const words = readEnvFile(file.toString());
    if (words === null)
      throw refusal(
        `${path} needs a shell to evaluate it, which is not supported by DRVS`,
        'Give such variables with --env.',
      );
    listed.push(...words);
  }
  const all = [...prefixed, ...listed, ...(options.get('env')?.split(/,(?=\w+=)/) ?? [])];
  const malformed = all.find((each) => !/^[A-Za-z_]\w*=/.test(each));
  if (malformed !== undefined) throw refusal(`${malformed} is not of the form NAME=VALUE`);
  const undecoded = all.find((each) => each.includes('\uFFFD'))?.split('=')[0];
  if (undecoded) throw refusal(`the value of ${undecoded} is not UTF-8`, 'Export the variable instead.');
  return all;
}

/** The container gets the caller's other variables unchanged. */
function changesTo(env: GuestInvocation['env'], isClean: boolean): Record<string, string | undefined> {
  const isDropped = (name: string): boolean =>
    NOT_PASSED.test(name) || (isClean && !KEPT_WHEN_CLEAN.test(name));
  const dropped = Object.fromEntries(
    Object.keys(env)
      .filter(isDropped)
      .map((name) => [name, undefined]),
  );
  if (isClean) return { ...dropped, LANG: 'C' };
  // What DRVS has added to these is for the task's image.
  const isOfUser = (path?: string): boolean => Boolean(path) && !/^\/(etc\/|dev\/\.)drvs/.test(path!);
  return {
    ...dropped,
    BASH_ENV: [env.BASH_ENV, env.DRVS_BASH_ENV].find(isOfUser),
    LD_PRELOAD: env.LD_PRELOAD?.split(/[: ]/).filter(isOfUser).join(':') || undefined,
  };
}

/** `apptainer exec|run|shell`: reads the command line, and has the guest run the command in a container. */

import { resolve } from 'node:path/posix';
import { type ContainerBind, MAX_CONTAINER_BINDS } from '@drvs/contracts';
import { JobError } from '../jobs/job-error.js';
import { type Actions, setAll } from '../jobs/running/actions.js';
import type { GuestInvocation, SlurmCommand } from '../slurm/invocation.js';
import { EarlyOutput, OptionReader, type Options } from '../slurm/options.js';
import { type ImageSource, startContainer } from './container-start.js';
import { readEnvFile } from './env-file.js';

/** The release whose options and variables this follows. */
const VERSION = '1.4.5';
const SUBCOMMANDS = ['exec', 'run', 'shell'];
/** As Apptainer's own, for an error before the program runs. */
const FATAL = 255;
const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** They name files of the caller's image. */
const NOT_PASSED = /^(LD_LIBRARY_PATH|LD_PRELOAD|BASH_ENV|BASH_FUNC_.*|(APPTAINER|SINGULARITY)(ENV)?_.*)$/;
/** As in Apptainer, any other current directory is bound. */
const NOT_BOUND = /^\/(bin|etc|lib|lib64|mnt|opt|sbin|usr|var|(dev|proc|sys|\.drvs)(\/.*)?)?$/;
/** Without the last ones, programs would size themselves for the whole node. */
const KEPT_WHEN_CLEAN =
  /^(HOME|TERM|LANG|USER|LOGNAME|(https?|no|all|ftp)_proxy|DRVS_SHARE|(OMP|RAYON)_NUM_THREADS|GOMAXPROCS)$/i;

const reader = new OptionReader(
  'apptainer exec|run|shell [OPTION...] FILE.sif|drvs://IMAGE [COMMAND...]',
  'bind|B= cleanenv|e env= env-file= home|H= no-home pwd|cwd= shell|s= nv rocm pid|p ipc|i uts userns|u no-privs no-init no-eval no-umask unsquash disable-cache quiet|q silent',
  {
    refused:
      'contain|c containall|C compat writable|w writable-tmpfs overlay|o= fakeroot|f mount= scratch|S= workdir|W= net|n network= hostname= app= no-mount= fusemount= add-caps= keep-privs security= cpus= memory= sharens nvccli',
    repeated: ['bind', 'env'],
    endsAtOperand: true,
    exitCode: FATAL,
    product: { name: 'Apptainer', version: `apptainer version ${VERSION}` },
  },
);

/** $1: the directory; then the variables that outrank the image's, `--`, and the command. */
const ENTER = `for drvs_script in /.singularity.d/env/*.sh; do [ ! -f "$drvs_script" ] || . "$drvs_script"; done
cd "$1" || exit ${FATAL}; shift
while [ "$1" != -- ]; do case $1 in
  PREPEND_PATH=*) PATH=\${1#*=}:$PATH ;; APPEND_PATH=*) PATH=$PATH:\${1#*=} ;; *) export "$1" ;;
esac; shift; done
shift; exec "$@"`;
const SHELL = 'if [ -x /bin/bash ]; then exec /bin/bash --norc "$@"; fi; exec /bin/sh "$@"';
const RUN = `if [ -x /.singularity.d/runscript ]; then exec /.singularity.d/runscript "$@"; fi
echo 'apptainer: error: the image has no runscript; use exec' >&2; exit ${FATAL}`;

const refusal = (message: string, hint?: string): JobError =>
  new JobError(message, { hint, exitCode: FATAL });

export const apptainer: SlurmCommand = async (deps, invocation) => {
  const { name, env, cwd } = invocation;
  const [subcommand, args] = readSubcommand(invocation);
  const {
    options,
    operands: [image, ...words],
  } = reader.read(args);
  if (image === undefined || (subcommand === 'exec' && words.length === 0))
    throw refusal(
      `usage: ${name} ${subcommand} [OPTION...] IMAGE${subcommand === 'exec' ? ' COMMAND...' : ''}`,
    );
  if (env.DRVS_CONTAINER !== undefined) throw refusal('a container cannot start another container');
  const source = sourceOf(image, cwd);
  const binds = await bindsOf(invocation, options);
  const [directory, home] = [resolve(cwd, options.get('pwd') ?? '.'), homeIn(options, cwd)];
  const variables = await variablesOf(invocation, options);
  const socket = `drvs-container-${invocation.token}`;
  const caller = deps.table.known(invocation.pid);
  const preload = await startContainer(deps, caller, { source, binds, name: socket });
  const shell = subcommand === 'shell' && options.get('shell');
  const program =
    subcommand === 'exec'
      ? []
      : shell
        ? [shell]
        : ['/bin/sh', '-c', subcommand === 'run' ? RUN : SHELL, name];
  return [
    ...environmentOf(invocation, options.has('cleanenv'), 'path' in source ? source.path : image),
    // native/container.c gives a shell the terminal also if a script has started it.
    ...setAll({ DRVS_CONTAINER: subcommand }),
    ...(home === undefined ? [] : setAll({ HOME: home })),
    ...setAll({ LD_PRELOAD: preload }),
    ...['in-container', socket, String(words.length)],
    ...['/bin/sh', '-c', ENTER, name, directory, ...variables, '--', ...program],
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
  { env, cwd, isFolder, contains }: GuestInvocation,
  options: Options,
): Promise<ContainerBind[]> {
  const lists = [
    env.APPTAINER_BIND ?? env.SINGULARITY_BIND,
    env.APPTAINER_BINDPATH ?? env.SINGULARITY_BINDPATH,
    options.get('bind'),
    options.get('home'),
  ];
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
  const path = options.get('env-file');
  const file = path === undefined ? '' : (await read(path))?.toString();
  if (file === undefined) throw refusal(`${path} cannot be read`);
  const listed = readEnvFile(file);
  if (listed === null)
    throw refusal(
      `${path} needs a shell to evaluate it, which is not supported by DRVS`,
      'Give such variables with --env.',
    );
  const all = [...prefixed, ...listed, ...(options.get('env')?.split(/,(?=\w+=)/) ?? [])];
  const malformed = all.find((each) => !/^[A-Za-z_]\w*=/.test(each));
  if (malformed !== undefined) throw refusal(`${malformed} is not of the form NAME=VALUE`);
  const undecoded = all.find((each) => each.includes('\uFFFD'))?.split('=')[0];
  if (undecoded) throw refusal(`the value of ${undecoded} is not UTF-8`, 'Export the variable instead.');
  return all;
}

function environmentOf({ env }: GuestInvocation, isClean: boolean, image: string): Actions {
  const dropped = Object.keys(env).filter(
    (name) => NOT_PASSED.test(name) || (isClean && !KEPT_WHEN_CLEAN.test(name)),
  );
  const name = image.split('/').at(-1);
  return [
    ...dropped.flatMap((each) => ['unset', each]),
    ...setAll({
      PATH: DEFAULT_PATH,
      PS1: 'Apptainer> ',
      APPTAINER_CONTAINER: image,
      SINGULARITY_CONTAINER: image,
      APPTAINER_NAME: name,
      SINGULARITY_NAME: name,
    }),
  ];
}

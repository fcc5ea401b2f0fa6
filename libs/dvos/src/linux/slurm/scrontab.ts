import { crontabOf, installCrontab } from '../crontabs.js';
import { JobError } from '../jobs/job-error.js';
import type { Actions } from '../jobs/running/actions.js';
import { type SlurmCommand, SUCCESS } from './invocation.js';
import { OptionReader } from './options.js';

const USAGE = 'scrontab FILE | - | -e | -l | -r';
const READER = new OptionReader(USAGE, 'edit|e list|l remove|r user|u= help|h');

const exampleIn = (
  timeZone: string,
): string => `# Each entry is a recurring job: five time fields, and a command that /bin/sh runs in your home.
# Lines that begin with #SCRON give sbatch's options to the next entry.
# Times are in ${timeZone}, or in the zone of an earlier line such as CRON_TZ=Europe/Madrid.
#
#   minute  hour  day of month  month  day of week  command
#   30      2     *             *      mon-fri      ./backup.sh
`;

/** Runs in the task, with the text as `$1`. A crontab that is refused stays in its file. */
const EDIT = `file=$(mktemp "\${TMPDIR:-/tmp}/scrontab-XXXXXX") && printf %s "$1" >"$file" || exit
while \${VISUAL:-\${EDITOR:-vi}} "$file"; do
  if [ "$(cat "$file"; echo .)" = "$1." ]; then echo 'scrontab: No modification made' >&2
  elif ! /.drvs/bin/slurm/scrontab "$file"; then
    [ -t 0 ] && printf 'Do you want to retry the edit? (y/n) ' && read -r answer && [ "$answer" != n ] && continue
    break
  fi
  exec rm "$file"
done
echo "scrontab: the crontab is unchanged, and your text is in $file" >&2
exit 1`;
const EDIT_OR_READ = `[ -t 0 ] || exec /.drvs/bin/slurm/scrontab -\n${EDIT}`;

export const scrontab: SlurmCommand = async (deps, invocation): Promise<Actions> => {
  const { options, operands } = READER.read(invocation.args);
  const { user, personId } = invocation;
  if (![user, invocation.env.USER].includes(options.get('user') ?? user))
    throw new JobError("only its owner can see or change a crontab; squeue -u lists a person's jobs");
  if (operands.length + ['edit', 'list', 'remove'].filter((name) => options.has(name)).length > 1)
    throw new JobError(`Usage: ${USAGE}`);
  const [path] = operands;
  if (path !== undefined || options.has('remove')) {
    const text = path === undefined ? '' : await invocation.read(path === '-' ? '' : path);
    if (text === null) throw new JobError(`Unable to open file ${path}`);
    await deps.whileUnderWay(() => installCrontab(deps, { user, personId }, text.toString()));
    return SUCCESS;
  }
  const { text, timeZone } = crontabOf(deps, user);
  if (options.has('list'))
    return text === null ? ['err', `no crontab for ${user}\n`, 'exit', '1'] : ['out', text, ...SUCCESS];
  const script = options.has('edit') ? EDIT : EDIT_OR_READ;
  return ['exec', '/bin/sh', '-c', script, 'scrontab', text ?? exampleIn(timeZone)];
};

/** Reads the format of Slurm's `scrontab`. */
import { DrvsError, type Localizable, MAX_CRONTAB_BYTES, msg } from '@drvs/contracts';
import { dueTimes, isTimeZone } from '@drvs/policy';

const MAX_ENTRIES = 100;
const SHORTCUTS = new Map(
  Object.entries({
    '@yearly': '0 0 1 1 *',
    '@annually': '0 0 1 1 *',
    '@monthly': '0 0 1 * *',
    '@weekly': '0 0 * * 0',
    '@daily': '0 0 * * *',
    '@midnight': '0 0 * * *',
    '@hourly': '0 * * * *',
    '@elevenses': '0 11 * * *',
    '@fika': '0 15 * * *',
    '@teatime': '0 16 * * *',
  }),
);

export interface CrontabEntry {
  /** The numbers of its `#SCRON` lines and of its own line, from 1. */
  readonly lines: number[];
  /** What follows each `#SCRON`. */
  readonly directives: string[];
  /** Five fields. */
  readonly schedule: string;
  readonly timeZone: string;
  /** With the crontab's variables replaced. */
  readonly command: string;
}

/** Without a byte-order mark and carriage returns, and with a final line break. */
export const normalizedCrontab = (text: string): string =>
  text
    .replace(/^\ufeff/, '')
    .replace(/\r\n?/g, '\n')
    .replace(/[^\n]$/, '$&\n');

export const crontabError = (line: number, cause: Localizable, hint?: Localizable): DrvsError =>
  new DrvsError('InvalidInput', msg`line ${line} of the crontab: ${cause}`, { field: 'text', hint });

/** @param text normalized. @param timeZone applies until a `CRON_TZ` line. @throws DrvsError InvalidInput */
export function readCrontab(text: string, timeZone: string, nowMs: number): CrontabEntry[] {
  if (Buffer.byteLength(text) > MAX_CRONTAB_BYTES || /[\0\ufffd]/.test(text))
    throw new DrvsError('InvalidInput', 'a crontab must be UTF-8 text of at most 32 KiB', { field: 'text' });
  const entries: CrontabEntry[] = [];
  const variables = new Map<string, string>();
  let [lines, directives]: [number[], string[]] = [[], []];
  for (const [index, line] of text.split('\n').entries()) {
    const [number, content] = [index + 1, line.trim()];
    const [, name, value = ''] = /^(\w+)[ \t]*=[ \t]*(.*)$/s.exec(content) ?? [];
    if (content.startsWith('#SCRON')) {
      lines.push(number);
      directives.push(content.slice('#SCRON'.length));
    } else if (name !== undefined) {
      variables.set(name, value.replace(/^(["'])(.*)\1$/s, '$2'));
      if (name === 'CRON_TZ' && !isTimeZone(variables.get(name)!))
        throw crontabError(number, msg`there is no time zone ${value.slice(0, 64)}`);
    } else if (content !== '' && !content.startsWith('#')) {
      if (entries.length === MAX_ENTRIES)
        throw crontabError(number, msg`a crontab has at most ${MAX_ENTRIES} entries`);
      const zone = variables.get('CRON_TZ') ?? timeZone;
      const { schedule, command } = splitEntry(number, content);
      requireSchedule(number, schedule, zone, nowMs);
      entries.push({
        lines: [...lines, number],
        directives,
        schedule,
        timeZone: zone,
        command: expanded(number, command, variables),
      });
      [lines, directives] = [[], []];
    }
  }
  return entries;
}

function splitEntry(line: number, content: string): { schedule: string; command: string } {
  const [, times = '', command] = /^(@\w+|(?:[\w*,/-]+[ \t]+){4}[\w*,/-]+)[ \t]+(.+)$/s.exec(content) ?? [];
  const schedule = times.startsWith('@') ? SHORTCUTS.get(times.toLowerCase()) : times.replace(/\s+/g, ' ');
  if (schedule && command) return { schedule, command };
  throw crontabError(
    line,
    msg`expected five time fields or a shortcut such as @daily, and a command`,
    times === '@reboot'
      ? msg`To run a command whenever the DRVM runs, use \`drvs service add\`.`
      : msg`For example: 30 2 * * 1-5 ./backup.sh`,
  );
}

function requireSchedule(line: number, schedule: string, timeZone: string, nowMs: number): void {
  try {
    if (dueTimes(schedule, timeZone).after(nowMs) !== null) return;
  } catch (error) {
    const { message, hint } = DrvsError.from(error).texts;
    throw crontabError(line, message, hint);
  }
  throw crontabError(line, msg`the date of "${schedule}" never comes`);
}

/** Slurm replaces only `$NAME`. It leaves `${NAME}` to the shell, where that is empty. */
function expanded(line: number, command: string, variables: ReadonlyMap<string, string>): string {
  let length = command.length;
  return command.replace(/\$(?:(\w+)|\{(\w+)\})/g, (whole, bare?: string, braced?: string) => {
    const value = variables.get((bare ?? braced)!) ?? whole;
    length += value.length - whole.length;
    if (length > MAX_CRONTAB_BYTES) throw crontabError(line, msg`its command is longer than 32 KiB`);
    return value;
  });
}

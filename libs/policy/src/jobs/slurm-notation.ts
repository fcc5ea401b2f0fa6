/** Slurm's notations for lists of hosts, indexes, durations and sizes, which its commands and its configuration files share. */

const MAX_HOSTS = 10_000;
const MAX_HOST_BRACKETS = 4;
const MAX_SECONDS = 2 ** 31 - 1;

/** Splits at the commas and blanks outside brackets. */
export const splitList = (text: string): string[] => text.match(/(?:[^\s,[]|\[[^\]]*\]?)+/g) ?? [];

/** `node[01-03],rack[1-2]n[1,4],login`. @returns null if the text is malformed or names too many */
export function expandHosts(text: string): string[] | null {
  const hosts: string[] = [];
  for (const word of splitList(text)) {
    // Literal pieces have even positions, and the contents of brackets odd ones.
    const pieces = word.split(/\[([^[\]]+)\]/);
    if (pieces.length > 2 * MAX_HOST_BRACKETS + 1) return null;
    let names = [''];
    for (const [position, piece] of pieces.entries()) {
      if (position % 2 === 0 && !/^[^[\]]{0,255}$/.test(piece)) return null;
      const ends = position % 2 === 0 ? [piece] : numbersIn(piece);
      if (ends === null || hosts.length + names.length * ends.length > MAX_HOSTS) return null;
      names = names.flatMap((name) => ends.map((end) => name + end));
    }
    hosts.push(...names);
  }
  return hosts;
}

/** `01-03,7` */
function numbersIn(ranges: string): string[] | null {
  const numbers: string[] = [];
  for (const range of ranges.split(',')) {
    const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(range) ?? [];
    const count = Number(last) - Number(first) + 1;
    if (!(count > 0 && numbers.length + count <= MAX_HOSTS)) return null;
    for (let number = Number(first); number <= Number(last); number++)
      numbers.push(String(number).padStart(first!.length, '0'));
  }
  return numbers;
}

export function formatHosts(hosts: readonly string[]): string {
  const groups: { prefix: string; ranges: [first: string, last: string][] }[] = [];
  for (const host of hosts) {
    const digits = /\d{0,9}$/.exec(host)![0];
    const prefix = host.slice(0, host.length - digits.length);
    const group = groups.at(-1);
    const range = group?.prefix === prefix && digits !== '' ? group.ranges.at(-1) : undefined;
    if (!range?.[0]) groups.push({ prefix, ranges: [[digits, digits]] });
    else if (String(Number(range[1]) + 1).padStart(range[0].length, '0') === digits) range[1] = digits;
    else group!.ranges.push([digits, digits]);
  }
  return groups
    .map(({ prefix, ranges }) => {
      const text = ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(',');
      return /^\d*$/.test(text) ? prefix + text : `${prefix}[${text}]`;
    })
    .join(',');
}

/** `M`, `M:S`, `H:M:S`, `D-H`, `D-H:M` or `D-H:M:S`. @returns seconds, 0 for no limit, null if it is malformed */
export function parseDuration(text: string): number | null {
  if (/^(-1|infinite|unlimited)$/i.test(text)) return 0;
  const [, days, clock] = /^(?:(\d+)-)?(\d+(?::\d+){0,2})$/.exec(text) ?? [];
  if (clock === undefined) return null;
  const fields = clock.split(':').map(Number);
  const [hours = 0, minutes = 0, seconds = 0] =
    days === undefined && fields.length < 3 ? [0, ...fields] : fields;
  const total = Number(days ?? 0) * 86_400 + hours * 3_600 + minutes * 60 + seconds;
  return total < MAX_SECONDS - 60 ? total : null;
}

/** A number of MiB, or one with K, M, G or T. */
export function parseMiB(text: string): number | null {
  const [, number, unit] = /^(\d{1,13})(?:([KMGT])i?B?)?$/i.exec(text) ?? [];
  const mib = Math.ceil(Number(number) * 1_024 ** ('KMGT'.indexOf(unit?.toUpperCase() ?? 'M') - 1));
  return mib < 2 ** 31 ? mib : null;
}

/** The indexes of an array, as `1-3,7`. */
export function formatIndexes(descending: readonly number[]): string {
  const ranges: string[] = [];
  for (let position = descending.length - 1; position >= 0; position--) {
    const first = descending[position];
    while (descending[position - 1] === descending[position] + 1) position--;
    ranges.push(first === descending[position] ? `${first}` : `${first}-${descending[position]}`);
  }
  return ranges.join(',');
}

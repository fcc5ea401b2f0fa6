/** Reads the command line of OpenSSH's client. */
import { JobError } from '../jobs/job-error.js';

const OPTIONS_WITH_VALUE = 'BbcDEeFIiJLlmOoPpQRSWw';
const HOST = String.raw`(\[[^\]]*\]|[^:/]*)`;
const FORWARD = new RegExp(String.raw`^(?:${HOST}:)?(\d+):${HOST}:(\d+)$`);

/** An address or the path of a Unix socket, and a port. */
type Endpoint = readonly [string, string];

export interface Forward {
  /** `L` listens beside the client, and `R` beside the command. */
  readonly side: 'L' | 'R';
  readonly from: Endpoint;
  readonly to: Endpoint;
}

interface SshArguments {
  host: string;
  /** The letters of all options. */
  flags: string;
  command: string;
  /** ExitOnForwardFailure */
  requiresForwards: boolean;
  /** @param resolve gives the address of a destination. @throws JobError */
  forwards(resolve: (host: string) => string): Forward[];
}

export function readSshArguments(args: readonly string[]): SshArguments {
  const rest = [...args];
  const options: [letter: string, value: string][] = [];
  let host: string | undefined;
  while (rest.length > 0 && (host === undefined || rest[0]!.startsWith('-'))) {
    const word = rest.shift()!;
    if (!word.startsWith('-')) host = word.replace(/^.*@/, '');
    for (let at = 1; word.startsWith('-') && at < word.length; at++) {
      const hasValue = OPTIONS_WITH_VALUE.includes(word[at]!);
      const value = hasValue ? word.slice(at + 1) || (rest.shift() ?? '') : '';
      options.push(word[at] === 'o' ? longOption(value) : [word[at]!, value]);
      if (hasValue) break;
    }
  }
  const flags = options.map(([letter]) => letter).join('');
  return {
    host: host ?? '',
    flags,
    command: rest.join(' '),
    requiresForwards: options.some(([, value]) => /^ExitOnForwardFailure[\s=]+(yes|true)$/i.test(value)),
    forwards: (resolve) =>
      options.flatMap(([side, text]) =>
        side === 'L' || side === 'R' ? forwardOf(side, text, flags.includes('g'), resolve) : [],
      ),
  };
}

/** Gives the short form of an `-o` that forwards. */
function longOption(text: string): [letter: string, value: string] {
  const [, side, from, to] = /^(Local|Remote|Dynamic)Forward[\s=]+(\S+)\s*(.*)$/i.exec(text) ?? [];
  if (side) return [side[0]!.toUpperCase(), `${from}:${to}`];
  return /^ForwardAgent[\s=]+(yes|true)$/i.test(text) ? ['A', ''] : ['o', text];
}

function forwardOf(
  side: Forward['side'],
  text: string,
  isOpen: boolean,
  resolve: (host: string) => string,
): Forward {
  const [, bind, from = '', host, to = ''] = FORWARD.exec(text) ?? [];
  if (!host || [from, to].some((port) => Number(port) < 1 || Number(port) > 65_535))
    throw new JobError(
      `-${side} ${text} is not supported for the node of a job. Give [ADDRESS:]PORT:HOST:PORT, with ports from 1 to 65535.`,
      { exitCode: 255 },
    );
  // As with the default of OpenSSH's server, -R listens only on localhost.
  const isPublic =
    side === 'L' && (bind === undefined ? isOpen : !/^(localhost|127\..*|\[::1\])$/.test(bind));
  return {
    side,
    from: [isPublic ? '0.0.0.0' : '127.0.0.1', from],
    to: [resolve(host.replace(/^\[|\]$/g, '')), to],
  };
}

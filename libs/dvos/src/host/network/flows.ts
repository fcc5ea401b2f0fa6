/** Reads and loads the connections of a DRVM's address, in the formats of conntrack(8). */

import { Flow, MAX_FLOWS } from '@drvs/contracts';

const TUPLE = String.raw`src=(\S+) dst=(\S+) sport=(\d+) dport=(\d+)`;
const ENTRY = new RegExp(String.raw`^(?:tcp|udp) +\d+ (\d+) (?:([A-Z_]+) )?${TUPLE}.*? ${TUPLE}`, 'gm');

/** @param listing of `conntrack -L`. Connections that have closed are left out. */
export function parseFlows(listing: string, address: string): Flow[] {
  const flows = [...listing.matchAll(ENTRY)].flatMap(([, seconds, state = 'udp', ...tuples]) => {
    const [source, target, sourcePort, targetPort, replier, repliedTo, replierPort, repliedToPort] = tuples;
    const isInbound = target === address;
    if (!isInbound && repliedTo !== address) return [];
    const ends = isInbound
      ? { task: [replier, Number(replierPort)], peer: [source, Number(sourcePort)], port: Number(targetPort) }
      : {
          task: [source, Number(sourcePort)],
          peer: [target, Number(targetPort)],
          port: Number(repliedToPort),
        };
    const hairpinPort = isInbound && repliedTo === address ? Number(repliedToPort) : undefined;
    return Flow.safeParse({ state, seconds: Number(seconds), isInbound, hairpinPort, ...ends }).data ?? [];
  });
  return flows.sort((a, b) => b.seconds - a.seconds).slice(0, MAX_FLOWS);
}

/** A process takes 1 to 4 ms, and nobody holds the address meanwhile. The flows that would live longest come first. */
const MAX_SINGLE_LOADS = 2_000;

/**
 * A shell script that loads `formatFlows` from its input with the conntrack in $0. `--load-file` came with 1.4.7; older ones, as
 * in Ubuntu 22.04, take a process for each flow. `cat` is there because Node gives a child a socket, which cannot be opened by name.
 */
export const LOAD_FLOWS = `
if "$0" --load-file /dev/null >/dev/null 2>&1; then cat | "$0" --load-file -
else sed -n 1,${MAX_SINGLE_LOADS}p | xargs -L 1 -P 4 "$0"
fi`;

/** One line of conntrack's arguments for each flow. */
export function formatFlows(flows: readonly Flow[], address: string): string {
  const lines = flows.map(({ state, seconds, isInbound, task, peer, port, hairpinPort }) => {
    const hairpin = hairpinPort === undefined ? '' : ` -n ${address}:${hairpinPort}`;
    const own = [address, port];
    const [from, to, translation] = isInbound
      ? [peer, own, `-g ${task.join(':')}${hairpin}`]
      : [task, peer, `-n ${own.join(':')}`];
    const [protocol, extra] = state === 'udp' ? ['udp', ''] : ['tcp', ` --state ${state}`];
    const status = state === 'SYN_SENT' ? 'UNSET' : 'SEEN_REPLY,ASSURED';
    return `-I -t ${seconds} -u ${status} -s ${from[0]} -d ${to[0]} ${translation} -p ${protocol} --sport ${from[1]} --dport ${to[1]}${extra}\n`;
  });
  return lines.join('');
}

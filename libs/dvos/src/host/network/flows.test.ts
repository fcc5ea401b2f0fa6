import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { program } from '../programs.js';
import { formatFlows, LOAD_FLOWS, parseFlows } from './flows.js';

const ADDRESS = '10.0.0.201';
const LISTING = `tcp      6 431999 ESTABLISHED src=198.18.1.2 dst=10.0.0.2 sport=40000 dport=7000 src=10.0.0.2 dst=${ADDRESS} sport=7000 dport=1025 [ASSURED] mark=0 use=1
udp      17 29 src=10.0.0.3 dst=${ADDRESS} sport=5353 dport=8002 [UNREPLIED] src=198.18.1.4 dst=10.0.0.3 sport=8002 dport=5353 mark=0 use=1
tcp      6 110 TIME_WAIT src=198.18.1.2 dst=10.0.0.2 sport=40002 dport=7000 src=10.0.0.2 dst=${ADDRESS} sport=7000 dport=40002 [ASSURED] mark=0 use=1
udp      17 20 src=198.18.1.2 dst=10.0.2.3 sport=41000 dport=53 src=10.0.2.3 dst=10.0.2.100 sport=53 dport=41000 mark=0 use=1
icmp     1 29 src=198.18.1.2 dst=10.0.0.2 type=8 code=0 id=3 src=10.0.0.2 dst=${ADDRESS} type=0 code=0 id=3 mark=0 use=1
`;

test('the open connections of an address are handed over with their translated ports', () => {
  expect(formatFlows(parseFlows(LISTING, ADDRESS), ADDRESS).trim().split('\n')).toEqual([
    `-I -t 431999 -u SEEN_REPLY,ASSURED -s 198.18.1.2 -d 10.0.0.2 -n ${ADDRESS}:1025 -p tcp --sport 40000 --dport 7000 --state ESTABLISHED`,
    `-I -t 29 -u SEEN_REPLY,ASSURED -s 10.0.0.3 -d ${ADDRESS} -g 198.18.1.4:8002 -p udp --sport 5353 --dport 8002`,
  ]);
});

test("a task's connection to its own DRVM keeps both translations", () => {
  const entry = `tcp      6 99 ESTABLISHED src=198.18.1.2 dst=${ADDRESS} sport=40000 dport=80 src=198.18.1.4 dst=${ADDRESS} sport=80 dport=1026`;
  expect(formatFlows(parseFlows(entry, ADDRESS), ADDRESS)).toContain(
    `-s 198.18.1.2 -d ${ADDRESS} -g 198.18.1.4:80 -n ${ADDRESS}:1026 -p tcp --sport 40000 --dport 80`,
  );
});

test('the connections of a former address are not', () => {
  expect(parseFlows(LISTING, '10.0.0.20')).toEqual([]);
});

describeAsRoot('in a new network namespace', () => {
  test.each([
    ['the installed conntrack', ''],
    ['a conntrack without --load-file', '[ "$1" != --load-file ] || exit 2'],
  ])(
    '%s loads the connections',
    async (_title, refusal) => {
      const folder = mkdtempSync(join(tmpdir(), 'drvs-flows-'));
      try {
        const conntrack = join(folder, 'conntrack');
        writeFileSync(conntrack, `#!/bin/sh\n${refusal}\nexec "${await program('conntrack')}" "$@"\n`, {
          mode: 0o755,
        });
        const flows = parseFlows(LISTING, ADDRESS);
        const listing = execFileSync(
          'unshare',
          ['--net', 'sh', '-ec', `${LOAD_FLOWS}\n"$0" --dump`, conntrack],
          {
            input: formatFlows(flows, ADDRESS),
            encoding: 'utf8',
            stdio: 'pipe',
          },
        );
        expect(parseFlows(listing, ADDRESS)).toEqual(
          flows.map((flow) => ({ ...flow, seconds: expect.any(Number) })),
        );
      } finally {
        rmSync(folder, { recursive: true });
      }
    },
    60_000,
  );
});

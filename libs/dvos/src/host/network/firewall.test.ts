import { execFileSync } from 'node:child_process';
import { taskAddress } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { program } from '../programs.js';
import { outboundShareRules, peopleChanges, peopleRules } from './firewall.js';

/** In namespaces of its own: a router whose uplink leads nowhere. Each address opens 500 flows, and the total that passed is printed. */
const ROUTER = `nft() { "$NFT" "$@"; }; ip() { "$IP" "$@"; }
mount -t tmpfs tmpfs /run; ip netns add tasks; echo 1 >/proc/sys/net/ipv4/ip_forward
ip link add task0 up type veth peer eth0 netns tasks; ip address add 198.18.0.1/16 dev task0
ip link add uplink up type veth peer nowhere; ip link set nowhere up; ip route add default dev uplink
ip neighbour add 192.0.2.1 lladdr 02:00:00:00:00:01 dev uplink; ip -n tasks link set eth0 up
nft "$SHARES"; nft 'table ip seen { chain out { type filter hook postrouting priority 0; oifname uplink counter; }; }'
for address; do
  nft "$PEOPLE"
  ip -n tasks address add $address/16 dev eth0; ip -n tasks route replace default via 198.18.0.1 src $address
  ip netns exec tasks bash -c 'for port in {1..500}; do echo >/dev/udp/192.0.2.1/$port; done'
  nft list table ip seen | grep -oP 'packets \\K\\d+'
done`;

describeAsRoot('with personal accounts', () => {
  test('the tasks of one person get four fifths of the outbound connections together', async () => {
    const tasks = [2_000, 2_000, 2_001].map((uid, slot) => ({ uid, slot }));
    const totals = execFileSync(
      'unshare',
      ['--net', '--mount', 'bash', '-ec', ROUTER, 'bash', ...tasks.map(({ slot }) => taskAddress(slot))],
      {
        env: {
          ...process.env,
          NFT: await program('nft'),
          IP: await program('ip'),
          SHARES: outboundShareRules(false),
          PEOPLE: peopleRules(tasks),
        },
        encoding: 'utf8',
      },
    );
    expect(totals).toBe('500\n819\n1319\n');
  }, 60_000);

  test('changes of owners and clients give the same firewall as all 2,000 owners at once', async () => {
    const before = Array.from({ length: 2_000 }, (_, slot) => ({ slot, uid: 2_000 + (slot % 500) }));
    before[0].clientUids = [2_000, 2_007, 2_008, 2_009];
    const service = { slot: 0, uid: 2_007, clientUids: [2_000, 2_007, 2_009] };
    const after = [service, ...before.slice(2), { slot: 3_000, uid: 2_001 }];
    const script = '"$0" --file -; [ -z "$1" ] || "$0" "$1"; "$0" list table ip people';
    const nft = await program('nft');
    const elementsOf = (input, changes) =>
      execFileSync('unshare', ['--net', 'sh', '-ec', `cat | ${script}`, nft, changes], {
        input,
        encoding: 'utf8',
      })
        .match(/198\.18\.\d+\.\d+( [.:] \w+)?/g)
        .sort();
    expect(elementsOf(peopleRules(before), peopleChanges(before, after))).toEqual(
      elementsOf(peopleRules(after), ''),
    );
    expect(peopleChanges(after, after.toReversed())).toBe('');
  }, 60_000);
});

import { expect, test } from '@jest/globals';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { labTest } from '../../support/lab.js';
import { background, DESK, inLab, json, refusalOf, sh, until } from './site.js';

export const ADDRESS = '10.0.0.201';

export const setRange = (first, last, router = DESK) =>
  sh(`drvs setting set network.addresses '${JSON.stringify({ first, last, prefixLength: 24, router })}'`);
const ask = (line) => sh(`./peer.py ask ${line}`).then((text) => text.trim());

export function addressTests() {
  test('is refused without a range, on another segment, in use, and beyond the range', async () => {
    expect(await refusalOf('drvm network lab --address auto')).toContain('DRVS has no range of addresses');
    expect(await refusalOf('drvm network lab --open 80')).toContain('lab has no address');
    await expect(setRange('10.0.0.2', '10.0.0.9')).rejects.toThrow('must not include the router');
    await setRange('10.9.0.5', '10.9.0.6', '10.9.0.1');
    expect(await refusalOf('drvm network lab --address auto')).toMatch(
      /node\d: the node is not on the segment of 10.9.0.5\/24/,
    );
    await setRange('10.0.0.200', ADDRESS);
    await sh(
      'for address in 10.0.0.200/24 10.0.0.3/24 192.0.2.1/32; do ip address add $address dev switch; done',
    );
    expect(await refusalOf('drvm network lab --address 10.0.0.200')).toContain(
      'other hosts on the segment use 10.0.0.200',
    );
    expect(await refusalOf('drvm network lab --address 10.0.0.99')).toContain('is not a free address');
    expect((await json(`drvm network lab --address auto --outbound ${DESK}/32,192.0.2.0/24`)).address).toBe(
      ADDRESS,
    );

    await setRange(ADDRESS, ADDRESS);
    await sh(
      'drvs drvm create other --tenant fisica --dvos linux --accounts shared --cpu 0.2 --memory 256Mi --on-demand',
    );
    expect(await refusalOf('drvm network other --address auto')).toContain(
      `all addresses from ${ADDRESS} to ${ADDRESS} are taken`,
    );
    await sh('drvs drvm delete other --yes');
  });

  labTest('keeps its DRVM on the nodes of its segment, in a drain and a resize', async () => {
    // Of the nodes, only node2 and node3 are in this network.
    const range = { first: '10.0.0.14', last: '10.0.0.14', prefixLength: 30, router: '10.0.0.13' };
    await sh(`drvs setting set network.addresses '${JSON.stringify(range)}'
      drvs drvm create near --tenant fisica --dvos linux --accounts shared --cpu 0.2 --memory 256Mi --nodes node2
      drvs drvm network near --address auto`);
    const targets = async () =>
      (await json('node drain node2 --dry-run')).drvms.find(({ name }) => name === 'near').to;
    expect(await targets()).toEqual(['node3']);
    await sh('drvs node cordon node3');
    expect(await targets()).toEqual([]);
    await sh('drvs node uncordon node3');
    expect(await refusalOf('drvm resize near nodes=+node1')).toContain('it is not on 10.0.0.12/30');
    await sh('drvs drvm delete near --yes');
    await setRange(ADDRESS, ADDRESS);
  });

  test('is the source of TCP, UDP and ICMP from every node, within the grants', async () => {
    for (const [kind, port] of Object.entries({ echo: 7000, tick: 7001, udp: 7000 }))
      await background(kind, `./peer.py serve ${kind} ${port}`);
    await until(
      'the address is held',
      async () => (await inLab(`./peer.py ask tcp ${DESK} 7000`)) === ADDRESS,
    );
    const asks = [`udp ${DESK}`, 'tcp 192.0.2.1', 'tcp 10.0.0.3', 'udp 10.0.0.3', 'tcp 10.0.0.1'].map(
      (to) => `./peer.py ask ${to} 7000`,
    );
    const ping = `python3 -c "import socket; s = socket.socket(2, 2, 1); s.settimeout(9); s.sendto(bytes([8] + 7 * [0]), (\\"${DESK}\\", 0)); print(s.recv(9)[0])"`;
    for (const node of ['node1', 'node2'])
      expect((await inLab([...asks, ping].join('; '), node)).split('\n')).toEqual([
        ADDRESS,
        ADDRESS,
        'refused',
        expect.stringMatching(/refused|timeout/),
        'refused',
        '0',
      ]);
  });

  test('shows servers the real client, on open ports and for allowed sources only', async () => {
    for (const line of ['echo 8000', 'echo 8001', 'udp 8002', 'echo 8003'])
      await sh(`drvs run --detach --node node2 lab /home/peer.py serve ${line}`);
    await sh(
      `drvs drvm network lab --open 8000 --open 8001@10.0.0.3 --open 8002 --publish node1:9001:8001@10.0.0.3`,
    );
    await until('the ports are open', async () => (await ask(`udp ${ADDRESS} 8002`)) === DESK);
    // A source of the DRVM's private network is forged.
    await sh('ip address add 198.18.1.9/32 dev switch');
    const asks = {
      [`tcp ${ADDRESS} 8000`]: DESK,
      [`tcp ${ADDRESS} 8001 10.0.0.3`]: '10.0.0.3',
      [`tcp ${ADDRESS} 8001`]: 'timeout',
      [`tcp ${ADDRESS} 8003`]: 'timeout',
      [`tcp ${ADDRESS} 8000 198.18.1.9`]: 'timeout',
      'tcp 10.0.0.11 9001 10.0.0.3': expect.stringMatching(/^\d/),
      'tcp 10.0.0.11 9001': 'refused',
    };
    expect(await Promise.all(Object.keys(asks).map(ask))).toEqual(Object.values(asks));
    expect(await inLab('grep -c 091E12C6 /proc/net/tcp || :', 'node2')).toBe('0');
    await sh('drvs drvm network lab --unpublish node1:9001');
  });

  test('is reached by its own tasks, on the ports that are open to it', async () => {
    const asks = ['tcp 8000', 'udp 8002', 'tcp 8001', 'tcp 8003'].map(
      (to) => `./peer.py ask ${to.replace(' ', ` ${ADDRESS} `)}`,
    );
    for (const node of ['node1', 'node2'])
      expect((await inLab(asks.join('; '), node)).split('\n')).toEqual([
        ADDRESS,
        ADDRESS,
        'refused',
        'refused',
      ]);
  });
}

export function holderTests() {
  const holders = async () =>
    new Set(
      (await sh(`${await program('arping')} -b -c 2 -w 3 -I switch ${ADDRESS} || :`)).match(/\[[\dA-F:]+\]/g),
    ).size;

  labTest('is not taken while another host responds to it, and the DRVM says why', async () => {
    await sh(`drvs drvm stop lab; ip address add ${ADDRESS}/24 dev switch; drvs drvm start lab --no-wait`);
    await until('the DRVM shows the cause', async () =>
      (await json('drvm show lab')).detail.includes(
        `another host on the segment uses the address ${ADDRESS}`,
      ),
    );
    await sh(`ip address delete ${ADDRESS}/24 dev switch`);
    await until('the DRVM takes it', async () => (await inLab(`./peer.py ask tcp ${DESK} 7000`)) === ADDRESS);
  });

  test('has one holder after its node was cut off, fenced and connected again', async () => {
    const { node } = (await json('drvm show lab')).nodes.find(({ isHome }) => isHome);
    await sh(`drvs node failures --mode manual; ip link set ${node} nomaster`);
    await until('the node is down', async () => (await json(`node show ${node}`)).state === 'down');
    await until('it is fenced', () => sh(`drvs node fence ${node} --confirmed --yes`).then(() => true));
    await until(
      'the next primary holds the address',
      async () => (await inLab(`./peer.py ask tcp ${DESK} 7000`)) === ADDRESS,
    );
    await until(
      'the former holder has withdrawn it',
      async () =>
        (await sh(`ssh ${node} 'cat /proc/[0-9]*/net/dev 2>/dev/null || :' | grep -c campus || :`)) === '0\n',
    );
    await sh(`ip link set ${node} master switch`);
    expect(await holders()).toBe(1);
  });
}

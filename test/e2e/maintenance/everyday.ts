// Ordinary uses of SSH and of addresses, while the node of the primary is drained and restored.
import { beforeAll, expect, test } from '@jest/globals';
import { ADDRESS, setRange } from './addresses.js';
import { background, DESK, inLab, json, outcomeOf, SSH, sh, until, untilPrinted } from './site.js';

const NEIGHBOUR = '10.0.0.202';
const run = (node, drvm = 'lab') => `drvs run --node ${node} ${drvm} /home/peer.py`;

const CLIENTS = {
  'ssh -L': './peer.py talk 127.0.0.1 9100',
  'ssh -R': `${SSH} -R 6100:${DESK}:7000 lab@drvs ./peer.py talk 127.0.0.1 6100`,
  'a session of a shared SSH connection': `./peer.py type_into ${SSH} -S master lab@drvs cat`,
  'an outbound connection of a login': `${SSH} lab@drvs ./peer.py talk ${DESK} 7000`,
  'an idle inbound connection': `./peer.py idle ${ADDRESS} 8000`,
  'an idle outbound connection': `${run('node1')} idle ${DESK} 7000 40000`,
  'a second task with the same source port': `${run('node2')} idle ${DESK} 7000 40000`,
  "a connection to the DRVM's own address": `${run('node2')} talk ${ADDRESS} 8000`,
  'a connection from another DRVM': `${run('node1', 'near')} talk ${ADDRESS} 8000`,
};
const fileOf = (name) => name.replaceAll(/\W/g, '');

export function everydayTests() {
  beforeAll(async () => {
    await setRange(ADDRESS, NEIGHBOUR);
    await sh(`drvs drvm create near --tenant fisica --dvos linux --accounts shared --cpu 1 --memory 512Mi --nodes node1
      drvs drvm network near --address auto --outbound ${ADDRESS}/32; drvs cp peer.py near:/home/`);
    await until(
      'the other DRVM has its address',
      async () => (await sh(`${run('node1', 'near')} ask tcp ${ADDRESS} 8000`)) === `${NEIGHBOUR}\n`,
    );
  });

  test('full-sized packets pass in both directions, although tasks have a smaller MTU', async () => {
    expect(await sh(`./peer.py bulk ${ADDRESS} 8000 8002`)).toBe(`True ${DESK}\n`);
    expect(await inLab(`./peer.py bulk ${DESK} 7000 7000`, 'node2')).toBe(`True ${ADDRESS}`);
  });

  test('an open port follows its server to a new task on another node', async () => {
    await sh('drvs drvm network lab --open 8100');
    for (const node of ['node1', 'node2']) {
      const pid = await sh(`drvs run --detach --node ${node} lab /home/peer.py serve echo 8100`);
      await until(
        'it is reached',
        async () => (await sh(`./peer.py ask tcp ${ADDRESS} 8100`)) === `${DESK}\n`,
      );
      await sh(`drvs kill lab ${pid}`);
    }
  });

  test('connections and downloads of all kinds outlast a drain and a restore', async () => {
    await inLab('head -c 40M /dev/urandom >result');
    await sh(`${SSH} -M -S master -fN -L 9100:localhost:8000 lab@drvs >/dev/null 2>&1`);
    const slowly = '(head -c 1; echo running >&2; until test -e stop; do sleep 1; done; cat)';
    const clients = {
      ...CLIENTS,
      'a download by SSH': `${SSH} lab@drvs cat result | ${slowly} >by-ssh`,
      'a download by drvs cp': `drvs cp lab:/home/result - | ${slowly} >by-cp`,
    };
    for (const [name, command] of Object.entries(clients)) await background(fileOf(name), command);
    for (const name of Object.keys(clients)) await untilPrinted(fileOf(name), 'running');
    for (const action of ['drain', 'restore']) expect((await json(`node ${action} node1`)).stays).toEqual([]);
    await sh('touch stop; drvs cp stop lab:/home/; drvs cp stop near:/home/');
    const outcomes = [];
    for (const name of Object.keys(clients)) outcomes.push({ name, ...(await outcomeOf(fileOf(name))) });
    await sh(
      `${SSH} -S master -O exit lab@drvs; rm stop; drvs run lab /bin/rm stop; drvs drvm delete near --yes`,
    );
    expect(outcomes.filter(({ code }) => code !== 0)).toEqual([]);
    const sum = await inLab('sha1sum <result');
    expect(await sh('sha1sum <by-ssh; sha1sum <by-cp')).toBe(`${sum}\n${sum}\n`);
  });
}

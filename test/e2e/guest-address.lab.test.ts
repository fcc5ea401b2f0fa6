import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { program } from '../../libs/dvos/src/host/programs.js';
import { QEMU_PROGRAMS } from '../../libs/dvos/src/vm/host/qemu.js';
import { describeAsRoot } from '../support/requirements.js';
import {
  background,
  DESK,
  json,
  machines,
  outcomeOf,
  SLOW_MS,
  setUpSite,
  sh,
  until,
  untilPrinted,
} from './maintenance/site.js';
import { installTinyImage } from './vm/tiny-image.js';

jest.setTimeout(SLOW_MS);

const ADDRESS = '10.0.0.210';
const PROGRAMS = {
  'echo.pl': `use IO::Socket::INET; $SIG{CHLD} = 'IGNORE'; $server = IO::Socket::INET->new(LocalPort => 8000, Listen => 5);
    while (1) { $client = $server->accept or next; next if fork; print $client $client->peerhost, "\\n"; print $client $_ while <$client>; exit }`,
  'listen.pl': `use IO::Socket::INET; $| = 1; $server = IO::Socket::INET->new('${DESK}:7001') or die; print "running\\n";
    until (-e '/home/stop') { $line = <$server>; $line eq ($count++ + 0) . "\\n" or die "wrong: $line" }`,
};

describeAsRoot('A guest with an address', () => {
  setUpSite();
  beforeAll(async () => {
    for (const name of QEMU_PROGRAMS) await program(name);
    await installTinyImage({ data: `${machines.folder}/.` });
    for (const [name, text] of Object.entries(PROGRAMS))
      writeFileSync(join(machines.folder, 'desk', name), text);
    const range = { first: ADDRESS, last: ADDRESS, prefixLength: 24, router: DESK };
    await sh(`drvs drvm delete lab --yes; drvs tenant allow fisica vm
      drvs setting set network.addresses '${JSON.stringify(range)}'
      drvs drvm create web --tenant fisica --dvos vm --cpu 1 --memory 512Mi --disk 4Gi --nodes node1
      drvs drvm network web --address auto --open 8000 --outbound ${DESK}/32
      drvs cp echo.pl web:/home/; drvs cp listen.pl web:/home/; drvs run --detach web perl echo.pl`);
  });

  test('sees the real client, and keeps its connections while its nodes are drained and cut off', async () => {
    await until(
      'the guest responds',
      async () => (await sh(`./peer.py ask tcp ${ADDRESS} 8000`)) === `${DESK}\n`,
    );
    await background('tick', './peer.py serve tick 7001');
    await background('queries', `./peer.py talk ${ADDRESS} 8000`);
    await untilPrinted('queries', 'running');
    await background('listens', 'drvs run web perl listen.pl');
    await untilPrinted('listens', 'running');
    for (let round = 0; round < 2; round++) {
      const [{ node }] = (await json('drvm show web')).nodes;
      await sh(`drvs node drain ${node}; ip link set ${node} nomaster`);
    }
    await sh('touch stop; drvs cp stop web:/home/stop');
    const queries = await outcomeOf('queries');
    console.log('longest stall in seconds:', queries.output.split('\n')[1]);
    expect(queries).toEqual({ code: 0, output: expect.stringMatching(/^running\n[\d.]+\n$/) });
    expect(await outcomeOf('listens')).toEqual({ code: 0, output: 'running\n' });
  });
});

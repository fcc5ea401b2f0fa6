// Long connections of an imported server without an agent, through drains. The cases share the DRVM `web`, in this order.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { program } from '../../libs/dvos/src/host/programs.js';
import { findFirmware, QEMU_PROGRAMS } from '../../libs/dvos/src/vm/host/qemu.js';
import { describeAsRoot } from '../support/requirements.js';
import { setRange } from './maintenance/addresses.js';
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
import { serverOva } from './vm/server-ova.js';

jest.setTimeout(SLOW_MS);

const ADDRESS = '10.0.0.210';

const inGuest = (line) => sh(`exec 3<>/dev/tcp/127.0.0.1/2323; echo '${line}; exit' >&3; cat <&3`);
const untilUp = () => until('the guest responds', async () => (await inGuest('hostname')) === 'server\n');
const primaryNode = async () => (await json('drvm show web')).nodes.find(({ isHome }) => isHome).node;

/** Drains the primary's node, and opens it again. */
async function drain() {
  const node = await primaryNode();
  const { code, stdout, stderr } = await machines.run(`drvs node drain ${node}`);
  await sh(`drvs node restore ${node} --mode stay`);
  return { code, hasMoved: (await primaryNode()) !== node, output: stdout + stderr };
}
const MOVED = { code: 0, hasMoved: true, output: expect.any(String) };
const refused = (cause) => ({ code: 1, hasMoved: false, output: expect.stringContaining(cause) });

/** @returns a function that ends the session, and checks that it has lost nothing */
async function startSession(target) {
  await sh('rm -f stop');
  await background('session', `./peer.py talk ${target}`);
  await untilPrinted('session', 'running');
  return async () => {
    await sh('touch stop');
    expect(await outcomeOf('session')).toEqual({
      code: 0,
      output: expect.stringMatching(/^running\n[\d.]+\n$/),
    });
  };
}

/** Opens a connection on which the guest sends nothing. */
async function dial(port) {
  await inGuest(`rm -f /run/got; systemd-run -q sh -c "sleep 1d | busybox nc ${DESK} ${port} >/run/got"`);
  await until('it is connected', async () => /^\d/.test(await inGuest('cat /run/got')));
}

describeAsRoot('A guest without an agent', () => {
  setUpSite();
  beforeAll(async () => {
    await Promise.all([...QEMU_PROGRAMS.map(program), findFirmware()]);
    await sh(`drvs drvm delete lab --yes; drvs tenant allow fisica vm
      drvs image import server ${await serverOva()} --tenant fisica
      drvs drvm create web --tenant fisica --dvos vm --image server --cpu 1 --memory 800Mi --disk 4Gi --nodes node1
      drvs drvm network web --outbound ${DESK}/32`);
    await background('forward', 'drvs port-forward web 2323:23 7007:7');
    await background('echo', './peer.py serve echo 7000');
    await background('tick', './peer.py serve tick 7001');
    await untilUp();
  });

  test('is pinned by a forwarded session, for which a drain with a time limit waits', async () => {
    const finish = await startSession('127.0.0.1 7007');
    await until('it is pinned', async () => (await json('ps web'))[0].pinned);
    expect(await json('node drain node1 --dry-run')).toMatchObject({ isComplete: false });
    expect(await drain()).toEqual(refused('is connected to its port 7'));
    await background('drain', 'drvs node drain node1 --within 1h');
    await until('the drain waits', async () => (await sh('drvs events')).includes('waits for web'));
    await finish();
    expect(await outcomeOf('drain')).toMatchObject({ code: 0 });
    await sh('drvs node restore node1 --mode stay');
  });

  test('keeps a forwarded session through its own move, and the drain of a primary elsewhere is refused', async () => {
    const finish = await startSession('127.0.0.1 7007');
    const node = await primaryNode();
    await sh('drvs drvm resize web nodes=+node1 cpu=2 memory=1600Mi; drvs migrate web 1 --to node1');
    expect(await drain()).toEqual(refused("guest1 keeps the DRVM's primary on its node"));
    await finish();
    await sh(`drvs drvm resize web nodes=-${node} cpu=1 memory=800Mi`);
  });

  test('stays while it has an outbound connection, but not for one from before a power cut', async () => {
    await dial(7000);
    expect(await drain()).toEqual(refused(`connected to ${DESK}:7000`));
    await sh('drvs guest restart web --force');
    await untilUp();
    expect(await drain()).toEqual(MOVED);
  });

  test('is freed of a forwarded session by a suspension, as the hint says, and keeps its memory', async () => {
    await inGuest('echo kept >/run/mark');
    await startSession('127.0.0.1 7007');
    await until('it is pinned', async () => (await json('ps web'))[0].pinned);
    await sh('drvs drvm suspend web; drvs drvm resume web');
    expect(await drain()).toEqual(MOVED);
    expect(await inGuest('cat /run/mark')).toBe('kept\n');
    expect((await outcomeOf('session')).code).not.toBe(0);
  });

  test('keeps its connections in both directions with an address of its own', async () => {
    await setRange(ADDRESS, ADDRESS);
    await sh('drvs drvm network web --address auto --open 7');
    await until('the port is open', async () => (await sh(`./peer.py ask tcp ${ADDRESS} 7`)) === 'ready\n');
    const finish = await startSession(`${ADDRESS} 7`);
    await dial(7001);
    expect(await drain()).toEqual(MOVED);
    const received = async () => Number(await inGuest('wc -l </run/got'));
    const before = await received();
    await until('it still receives', async () => (await received()) > before);
    await finish();
  });
});

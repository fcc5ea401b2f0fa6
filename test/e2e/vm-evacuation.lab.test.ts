import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { program } from '../../libs/dvos/src/host/programs.js';
import { pressKeys, writeCounterDisk } from './vm/counter.js';
import { create, describeOnNodes, drvs, guests, local, SLOW_MS, stack, until } from './vm/site.js';

jest.setTimeout(SLOW_MS);

const eventKinds = async () => (await stack.list('events')).map(({ kind }) => kind);

describeOnNodes('A guest that boots slowly, and has no other slice,', 2, () => {
  test('is booted once on another node after its own is fenced', async () => {
    // As the default image, it counts as booting for as long as a start waits for an agent.
    const images = `${stack.data}/pool/images`;
    mkdirSync(images, { recursive: true, mode: 0o700 });
    const disk = writeCounterDisk(local('counter'));
    execFileSync(await program('qemu-img'), ['convert', '-O', 'qcow2', disk, `${images}/default.qcow2`]);
    await create('--cpu 1 --memory 512Mi --nodes node1 --shutdown-timeout 1s');
    await pressKeys(stack, 'lab', '+');

    process.kill((await stack.parts()).find(({ name }) => name === 'node1').pid, 'SIGSTOP');
    await until('it is down', async () => (await stack.rest('GET', 'nodes/node1')).body.state === 'down');
    await drvs('node fence node1 --yes');
    await until('it is fenced', async () => (await eventKinds()).includes('node.fenced'));
    await drvs('plan evacuate node1 --apply');
    expect(await guests()).toMatchObject([{ node: 'node2' }]);
    expect(await pressKeys(stack, 'lab')).toEqual({ disk: 1, memory: 0 });
    expect(await eventKinds()).not.toContain('guest.power-cut');
  });
});

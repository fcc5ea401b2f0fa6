// Suspended DRVMs, periodic checkpoints, images and the output of finished tasks.
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { symlink, tarOf } from '../../support/image-archives.js';
import { eventually, words } from '../../support/stack.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

const WAIT = 'until [ -e /home/stop ]; do sleep 0.2; done';
/** Keeps a deleted file, a file in /tmp, a lock, an offset and an unread pipe. */
const HOLDER = `cd /home; echo memory > /tmp/file; echo deleted > gone; exec 5< gone; rm gone
  exec 6> locked; flock 6; echo early >&6
  echo piped | { echo ready; ${WAIT}; cat - /tmp/file; cat <&5; }; echo late >&6; cat locked`;

/** `startPrograms` starts those that run until the upgrade; one of them needs the DRVM `large` of backups.ts. */
export function programTests(site: ReleaseStack) {
  const { drvs } = site;
  const create = (name: string, options: string) => drvs(`drvm create ${name} --tenant physics ${options}`);
  const counters = {};
  const pids = {};
  let image: object;

  beforeAll(async () => {
    await create('native', '--dvos linux --cpu 2 --memory 800Mi --disk 2Gi --nodes node1,node2');
    pids.finished = await site.start('native', 'echo año');
    pids.holder = await site.start('native', HOLDER, { node: 'node2' });
    counters.native = [await site.startCounter('native', 'counted', { node: 'node1' })];
    await drvs('drvm suspend native');

    await create('asleep', '--cpu 3 --memory 900Mi --disk 3Gi --nodes 3 --replicas 2');
    await site.untilReplicated('asleep');
    counters.asleep = [
      await site.startCounter('asleep', 'ordinary', { node: 'node2' }),
      await site.startCounter('asleep', 'replicated', { node: 'node3', replicate: true }),
    ];
    await site.untilBackedUp('asleep', counters.asleep[1].pid);
    await drvs('drvm suspend asleep');

    const busybox = { content: await readFile('/bin/busybox'), mode: 0o755 };
    const applets = words('sh cat sleep').map((name) => [`bin/${name}`, symlink('busybox')]);
    await writeFile(
      site.local('root.tar'),
      await tarOf([['bin/busybox', busybox], ['opt/origin', 'imported\n'], ...applets]),
    );
    await drvs('image import base root.tar --tenant physics');
    await create('imaged', '--image base --cpu 1 --memory 400Mi --disk 1Gi --nodes node1');
    image = await drvs('image show base');
    await create('crashed', '--dvos linux --cpu 1 --memory 400Mi --disk 1Gi --nodes node3');
  });

  async function startPrograms() {
    counters.down = [
      await site.startCounter('imaged', 'counted'),
      await site.startCounter('large', 'counted'),
    ];
    pids.checkpointed = await site.start('crashed', `x=$(date +%N); echo $x; ${WAIT}; echo $x`, {
      checkpointEverySeconds: 3,
    });
    const state = join(site.stack.data, 'pool/drvms', (await site.show('crashed')).id, 'state');
    await eventually('a checkpoint is stored', async () =>
      (await readFile(join(state, 'tasks.jsonl'), 'utf8'))
        .trim()
        .split('\n')
        .some((line) => JSON.parse(line).checkpoints?.last),
    );
  }

  test('the programs that its `down` suspended go on, in `mol` and on an image', () =>
    site.finishCounters(counters.down));

  test('its periodic checkpoint resumes', async () => {
    expect(await site.finish('crashed', pids.checkpointed)).toMatch(/^(\d+\n)\1$/);
  });

  test('its suspended `mol` DRVM resumes, with a replicated process', async () => {
    expect(await site.show('asleep')).toMatchObject({ suspended: true });
    await drvs('drvm resume asleep');
    await site.untilBackedUp('asleep', counters.asleep[1].pid);
    await site.finishCounters(counters.asleep);
  });

  test('its suspended `linux` DRVM resumes, with locks, pipes, deleted files and earlier output', async () => {
    expect(await site.show('native')).toMatchObject({ suspended: true });
    await drvs('drvm resume native');
    expect(await site.shell('native', 'flock -n /home/locked true || echo held')).toBe('held\n');
    await site.finishCounters(counters.native);
    expect(await site.finish('native', pids.holder)).toBe('ready\npiped\nmemory\ndeleted\nearly\nlate\n');
    expect(await site.stack.printed('native', pids.finished)).toBe('año\n');
  });

  test('its image is unpacked on a node that has never had it', async () => {
    expect(await drvs('image show base')).toMatchObject(image);
    await create('second', '--image base --cpu 1 --memory 400Mi --disk 1Gi --nodes node2');
    expect(await site.shell('second', 'cat /opt/origin')).toBe('imported\n');
  });

  return { startPrograms };
}

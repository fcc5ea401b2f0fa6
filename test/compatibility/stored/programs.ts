// Suspended DRVMs, periodic checkpoints, images and the output of finished tasks.
import { writeFile } from 'node:fs/promises';
import { expect, jest, test } from '@jest/globals';
import { symlink, tarOf } from '../../support/image-archives.js';
import { isLab, labTest } from '../../support/lab.js';
import { words } from '../../support/stack.js';
import type { StoredSite } from '../stored-site.js';
import { crashAfterCheckpoint, expectCheckpointResumed } from './checkpoints.js';

jest.setTimeout(240_000);

const WAIT = 'until [ -e /home/stop ]; do sleep 0.2; done';
/** Keeps a deleted file, a file in /tmp, a lock, an offset and an unread pipe. */
const HOLDER = `cd /home; echo memory > /tmp/file; echo deleted > gone; exec 5< gone; rm gone
  exec 6> locked; flock 6; echo early >&6
  echo piped | { echo ready; ${WAIT}; cat - /tmp/file; cat <&5; }; echo late >&6; cat locked`;

/** The shell of the image `base`. It is not in the image, since a recording must have no program of this host. */
export async function installShell(site: StoredSite, drvm: string): Promise<void> {
  await site.drvs(`cp /bin/busybox ${drvm}:/home/busybox`);
}

/**
 * Needs the DRVM `large` of backups.ts.
 * @returns what defines the hook that starts programs just before the upgrade
 */
export function programTests(site: StoredSite) {
  const { drvs } = site;
  const create = (name: string, options: string) => drvs(`drvm create ${name} --tenant physics ${options}`);
  let started: { counters: object[]; checkpointed?: number };

  const native = site.store('suspended linux', async () => {
    await create('native', '--dvos linux --cpu 2 --memory 800Mi --disk 2Gi --nodes node1,node2');
    const finished = await site.start('native', 'echo año');
    const running = isLab && {
      holder: await site.start('native', HOLDER, { node: 'node2' }),
      counter: await site.startCounter('native', 'counted', { node: 'node1' }),
    };
    if (!isLab) await site.rest('GET', `drvms/native/processes/${finished}/wait`);
    await drvs('drvm suspend native');
    return { finished, ...running };
  });

  const asleep = site.store('suspended mol', async () => {
    await create('asleep', '--cpu 3 --memory 900Mi --disk 3Gi --nodes node1,node2,node3 --replicas 2');
    await site.untilReplicated('asleep');
    const ordinary = await site.startCounter('asleep', 'ordinary', { node: 'node2' });
    const replicated = await site.startCounter('asleep', 'replicated', { node: 'node3', replicate: true });
    await site.untilBackedUp('asleep', replicated.pid);
    await drvs('drvm suspend asleep');
    return { ordinary, replicated };
  });

  const image = site.store('image', async () => {
    const applets = words('sh cat sleep').map((name) => [`bin/${name}`, symlink('/home/busybox')]);
    await writeFile(site.local('root.tar'), await tarOf([['opt/origin', 'imported\n'], ...applets]));
    await drvs('image import base root.tar --tenant physics');
    await create('imaged', '--image base --cpu 1 --memory 400Mi --disk 1Gi --nodes node1');
    return drvs('image show base');
  });

  async function startPrograms() {
    const counters = [await site.startCounter('large', 'counted')];
    if (!isLab) return { counters };
    await installShell(site, 'imaged');
    counters.push(await site.startCounter('imaged', 'counted'));
    return { counters, checkpointed: await crashAfterCheckpoint(site) };
  }

  test('the programs that its `down` suspended go on', () => site.finishCounters(started.counters));

  labTest('its periodic checkpoint resumes', () => expectCheckpointResumed(site, started.checkpointed));

  test('its suspended `mol` DRVM resumes, with a replicated process', async () => {
    expect(await site.show('asleep')).toMatchObject({ suspended: true });
    await drvs('drvm resume asleep');
    await site.untilBackedUp('asleep', asleep.replicated.pid);
    await site.finishCounters([asleep.ordinary, asleep.replicated]);
  });

  test('its suspended `linux` DRVM resumes, with the output of a finished task', async () => {
    expect(await site.show('native')).toMatchObject({ suspended: true });
    await drvs('drvm resume native');
    expect(await site.stack.printed('native', native.finished)).toBe('año\n');
  });

  labTest('the tasks of that DRVM go on, with locks, pipes and deleted files', async () => {
    expect(await site.shell('native', 'flock -n /home/locked true || echo held')).toBe('held\n');
    await site.finishCounters([native.counter]);
    expect(await site.finish('native', native.holder)).toBe('ready\npiped\nmemory\ndeleted\nearly\nlate\n');
  });

  test('its image is unpacked on a node that has never had it', async () => {
    expect(await drvs('image show base')).toMatchObject(image);
    await create('second', '--image base --accounts shared --cpu 1 --memory 400Mi --disk 1Gi --nodes node2');
    await installShell(site, 'second');
    expect(await site.shell('second', 'cat /opt/origin')).toBe('imported\n');
  });

  return () => {
    started = site.store('running programs', startPrograms);
  };
}

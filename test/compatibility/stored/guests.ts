// A guest's disk, snapshot and saved state. The saved state has the release's guest agent in it.
import { randomBytes } from 'node:crypto';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { installTinyImage } from '../../e2e/vm/tiny-image.js';
import { putFile } from '../../support/drvm-files.js';
import { eventually } from '../../support/stack.js';
import type { StoredSite } from '../stored-site.js';

/** The first test that needs the guests' image builds it. */
const IMAGE_TIMEOUT_MS = 1_200_000;
const BOOT_TIMEOUT_MS = 600_000;
jest.setTimeout(240_000);

/**
 * Only for the lab. The guest boots twice, each time while the other groups do their work.
 * @returns what defines the hook and the test that follow theirs
 */
export function guestTests(site: StoredSite) {
  const { drvs } = site;
  const [monday, today] = [randomBytes(300_001), randomBytes(200_001)];
  let counter: Awaited<ReturnType<typeof site.startCounter>>;
  let storing: Promise<PromiseSettledResult<void>[]>;

  /** A request waits four minutes for an emulated boot, which takes longer on a busy machine. */
  const untilBooted = () =>
    eventually(
      'the guest has booted',
      async () => (await site.stack.list('drvms/machine/guests'))[0].state === 'running',
      BOOT_TIMEOUT_MS,
    );

  async function store() {
    await drvs('tenant allow physics vm');
    await drvs('drvm create machine --tenant physics --dvos vm --cpu 2 --memory 512Mi --nodes node1');
    await untilBooted();
    await putFile(site.stack, 'machine', '/home/data', monday);
    await drvs('drvm snapshot machine --name monday');
    await putFile(site.stack, 'machine', '/home/data', today);
    counter = await site.startCounter('machine', 'counted');
    await drvs('drvm suspend machine');
  }

  beforeAll(async () => {
    await installTinyImage(site.stack);
    storing = Promise.allSettled([store()]);
  }, IMAGE_TIMEOUT_MS);

  test('its suspended guest resumes with its program, and reads its disk', async () => {
    expect(await site.show('machine')).toMatchObject({ suspended: true });
    await drvs('drvm resume machine');
    await site.finishCounters([counter]);
    await site.shell('machine', "sync; sudo sh -c 'echo 1 > /proc/sys/vm/drop_caches'");
    await site.expectFile('machine:/home/data', today);
  });

  test("its guest's snapshot is listed and restored", async () => {
    expect(await drvs('drvm snapshots machine')).toHaveLength(1);
    await drvs('drvm restore machine monday --yes');
  });

  return () => {
    beforeAll(async () => expect(await storing).toEqual([{ status: 'fulfilled' }]));
    test('its guest boots from that snapshot, with the files of that time', async () => {
      await untilBooted();
      await site.expectFile('machine:/home/data', monday);
    });
  };
}

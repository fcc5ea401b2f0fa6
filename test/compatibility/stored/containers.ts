// A job whose container runs while the release's `down` suspends it. Only for the lab.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { busyboxSif } from '../../support/sif.js';
import { eventually } from '../../support/stack.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

/** The container prints one random number twice, unless it is started again. */
const SCRIPT = `#!/bin/sh
#SBATCH --mem=96
echo before >/tmp/result
apptainer exec /home/one.sif sh -c 'x=$RANDOM; echo $x; until [ -e /home/leave ]; do sleep 0.5; done; echo $x; echo after >$0; exit 3' /tmp/result
echo $?
apptainer exec /home/one.sif cat /tmp/result /opt/tool/version
`;

export function containerTests(site: StoredSite, drvm: string) {
  const jobs = `drvms/${drvm}/jobs`;
  let job: number;
  const output = async () => (await site.rest('GET', `${jobs}/${job}/output`)).text;

  beforeAll(async () => {
    await putFile(site.stack, drvm, '/home/one.sif', busyboxSif('one'));
    job = (await site.rest('POST', jobs, { script: SCRIPT })).number;
    await eventually('the container prints', output);
  });

  test('its running container goes on, hands over its result, and its job starts another one', async () => {
    await putFile(site.stack, drvm, '/home/leave', '');
    const ended = await eventually('the job ends', () =>
      site.rest('GET', `${jobs}/${job}`).then((view) => view.endedAt && view),
    );
    expect(await output()).toMatch(/^(\d+\n)\1[3]\nafter\none\n$/);
    expect(ended).toMatchObject({ state: 'COMPLETED', restarts: 0 });
  });
}

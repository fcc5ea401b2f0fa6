// Two versions of a software environment. In the lab, a task that the release's `down` suspends has the first.
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { QEMU_PROGRAMS } from '../../../libs/dvos/src/vm/host/qemu.js';
import { startCondaChannel } from '../../support/conda-channel.js';
import { succeed } from '../../support/drvm-files.js';
import { isLab, labTest } from '../../support/lab.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const PACKAGES = [
  ...['python', 'ipykernel', 'pip'].map((name) => ({ name })),
  ...['1', '2', '3'].map((version) => ({
    name: 'tool',
    version,
    files: {
      'bin/tool': `#!/bin/sh\necho "tool ${version} $TOOL_MODE"\n`,
      'etc/conda/activate.d/tool.sh': `export TOOL_MODE=mode${version}\n`,
    },
  })),
];

/** Serves the packages during the tests of a block. @returns the stack's variables, which its hook fills in */
export function serveChannel(): Record<string, string> {
  const variables = {};
  let channel: Awaited<ReturnType<typeof startCondaChannel>>;
  beforeAll(async () => {
    // The agents would ask the small channel for these.
    for (const name of ['runc', 'cc', ...QEMU_PROGRAMS] as const) await program(name);
    channel = await startCondaChannel(PACKAGES);
    Object.assign(variables, channel.variables);
  });
  afterAll(() => channel?.stop());
  return variables;
}

/** Creates the DRVM `software`. */
export function environmentTests(site: StoredSite) {
  const build = (version: number, options = {}) =>
    succeed(site.stack, 'environments', {
      name: 'stats',
      tenant: 'physics',
      packages: [`tool=${version}`],
      ...options,
    });
  const show = () => site.rest('GET', 'environments/stats');

  const stored = site.store('environments', async () => {
    await build(1);
    await site.drvs(
      'drvm create software --tenant physics --dvos linux --cpu 1 --memory 400Mi --disk 1Gi --nodes node1 --environment stats',
    );
    const pid =
      isLab && (await site.start('software', 'tool; until [ -e /home/stop ]; do sleep 0.5; done; tool'));
    await build(2);
    return { pid, environment: await show() };
  });

  test('its environment gives new tasks the latest version', async () => {
    expect(await show()).toMatchObject({ ...stored.environment, version: 2, drvms: 1 });
    expect(await site.shell('software', 'tool')).toBe('tool 2 mode2\n');
  });

  labTest('its task keeps the first version of that environment', async () => {
    expect(await site.finish('software', stored.pid)).toBe('tool 1 mode1\n'.repeat(2));
  });

  test('its environment gets a further version', async () => {
    await build(3, { replace: true });
    expect(await site.shell('software', 'tool')).toBe('tool 3 mode3\n');
  });
}

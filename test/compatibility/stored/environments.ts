// Two versions of a software environment, of which a task that the release's `down` suspends has the first.
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { QEMU_PROGRAMS } from '../../../libs/dvos/src/vm/host/qemu.js';
import { startCondaChannel } from '../../support/conda-channel.js';
import { succeed } from '../../support/drvm-files.js';
import type { ReleaseStack } from '../release-stack.js';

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
export function environmentTests(site: ReleaseStack) {
  const build = (version: number, options = {}) =>
    succeed(site.stack, 'environments', {
      name: 'stats',
      tenant: 'physics',
      packages: [`tool=${version}`],
      ...options,
    });
  const show = () => site.rest('GET', 'environments/stats');
  let stored: object;
  let pid: number;

  beforeAll(async () => {
    await build(1);
    await site.drvs(
      'drvm create software --tenant physics --dvos linux --cpu 1 --memory 400Mi --disk 1Gi --nodes node1 --environment stats',
    );
    pid = await site.start('software', 'tool; until [ -e /home/stop ]; do sleep 0.5; done; tool');
    await build(2);
    stored = await show();
  });

  test('its environment gives new tasks the latest version, while its task keeps the first', async () => {
    expect(await show()).toMatchObject({ ...stored, version: 2, drvms: 1 });
    expect(await site.shell('software', 'tool')).toBe('tool 2 mode2\n');
    expect(await site.finish('software', pid)).toBe('tool 1 mode1\n'.repeat(2));
  });

  test('its environment gets a further version', async () => {
    await build(3, { replace: true });
    expect(await site.shell('software', 'tool')).toBe('tool 3 mode3\n');
  });
}

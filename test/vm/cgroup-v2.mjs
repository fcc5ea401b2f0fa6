// Runs the agent without root under systemd and cgroup v2, in a guest (guest.mjs). Part of `./drvs test --lab`.
// After `npm run build -- --all`: node test/vm/cgroup-v2.mjs [--image-only]
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { source } from '../bench/support/source.mjs';
import { addPackages, prepareGuest, runInGuest } from './guest.mjs';

const folder = await prepareGuest();
// The guest has no API: its agent resumes a DRVM that was started here.
const { AgentWorld } = await source('apps/node-agent/src/testing/agent-process.ts');
{
  await using world = await AgentWorld.connected();
  await world.start('lab', { limits: { cpuMilli: 500, memoryMiB: 256, diskGiB: 1, networkMbps: 0 } });
  await world.kill('SIGUSR2');
  cpSync(world.data, join(folder, 'data'), { recursive: true, dereference: true });
}
await addPackages({ output: folder, only: ['drvs-agent'] });
await runInGuest('test/vm/cgroup-v2-guest.sh');

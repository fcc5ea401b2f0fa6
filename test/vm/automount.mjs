// Runs the agent's code for site homes against autofs and an NFS server that squashes root, in a guest (guest.mjs).
// Part of `./drvs test --lab`. After `npm run build -- --all`: node test/vm/automount.mjs
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { prepareGuest, runInGuest } from './guest.mjs';

const system = '.cache/vm/automount';
const folder = await prepareGuest(system, ['autofs', 'nfs-kernel-server']);
const copy = (from, to) => cpSync(from, join(folder, to), { recursive: true, verbatimSymlinks: true });
for (const name of ['contracts', 'drvmm-core', 'dvos'])
  for (const part of ['dist', 'package.json']) copy(`libs/${name}/${part}`, `libs/${name}/${part}`);
copy('node_modules/@drvs', 'node_modules/@drvs');
copy('node_modules/zod', 'node_modules/zod');
copy('test/vm/automount-check.mjs', 'test/vm/automount-check.mjs');
await runInGuest('test/vm/automount-guest.sh', { system });

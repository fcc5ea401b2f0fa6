// Installs, upgrades, purges and restores the packages drvs-server and drvs in a guest (guest.mjs). Part of `./drvs test --lab`.
// After `npm run build -- --all`: node test/vm/server-package.mjs [--image-only]
import { addPackages, prepareGuest, runInGuest } from './guest.mjs';

const output = await prepareGuest();
await addPackages({ output, revision: '1', only: ['drvs', 'drvs-server'] });
await addPackages({ output, revision: '2', only: ['drvs-server'] });
await runInGuest('test/vm/server-guest.sh');

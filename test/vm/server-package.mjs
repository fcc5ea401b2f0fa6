// Installs and purges the packages drvs-server and drvs in a guest (guest.mjs). Not part of the suite.
// After `npm run build -- --all`: node test/vm/server-package.mjs [--image-only]
import { addPackages, prepareGuest, runInGuest } from './guest.mjs';

await addPackages({ output: await prepareGuest(), only: ['drvs', 'drvs-server'] });
await runInGuest('test/vm/server-guest.sh');

// test/runner/setup.mjs runs this module anew before the imports of each `.test.tsx` file.
import { afterEach } from '@jest/globals';
import { installDom } from './dom.mjs';

installDom();
// A static import would load React before the DOM is there.
afterEach(async () => (await import('./show.js')).cleanUp());

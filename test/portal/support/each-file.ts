// test/runner/setup.mjs runs this module anew before the imports of each `.test.tsx` file.
import './dom.js';
import { afterEach } from '@jest/globals';
import { cleanUp } from './show.js';

afterEach(cleanUp);

/** What a container is made of. It is built into one file, like the agent's own: V8 runs that faster than the libraries' files. */
export { createTransport } from '@drvs/drvmm-core';
export { MolContainer } from '@drvs/webassembly';
export { nobody, specAlone } from '../../src/testing/alone.js';

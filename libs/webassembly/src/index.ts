/** The kinds `mol` and `batch`, which run WebAssembly programs. The package's README.md describes its folders. */
export { BatchContainer } from './batch/container.js';
export { LOADER_VERSION } from './loader/meta.js';
export { MolContainer } from './mol/container/container.js';
export type { MolContainerOptions } from './mol/container/parts.js';
export { wasmDriver } from './wasm/driver.js';

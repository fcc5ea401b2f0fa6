/** The kinds `mol` and `batch`, which run WebAssembly programs. The package's README.md describes its folders. */
export { BatchContainer } from './batch/container.js';
export { LOADER_VERSION, type ModuleMeta, readMeta } from './loader/meta.js';
export { MolContainer } from './mol/container/container.js';
export type { MolContainerOptions } from './mol/container/parts.js';
export { MAX_PROGRAM_BYTES } from './storage/vfs/program-file.js';
export { wasmDriver } from './wasm/driver.js';

/**
 * The loader: makes of any WASI program a module whose processes are portable images.
 */

export { KNOWN_IMPORTS } from './imports.js';
export { instrument } from './instrument.js';

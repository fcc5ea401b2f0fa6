export { freePort } from '../bench/support/ports.mjs';

/** What needs Node: trust in a cluster whose certificate the system does not know. */
export { fingerprintOf, UntrustedApi } from './pinning.js';
export { type Trust, trustingAgent, trustingFetch } from './trust.js';

/** What the CLI, the agent and the API need of their host: locks, programs that it lacks, its trust store, and V8's settings. */
export { preventExitDeadlock, TRANSFER_GC_FLAGS, tuneGcForTransfers } from './garbage-collector.js';
export { takeLock } from './lock.js';
export {
  commandOf,
  debianMirror,
  debianSecurityMirror,
  downloadVariables,
  fromCondaForge,
  fromDebian,
  installedPackages,
  installOnce,
  isComplete,
  programsFolder,
  reasonOf,
  searched,
} from './packages.js';
export { trustSystemAuthorities } from './system-authorities.js';

/** What the CLI, the agent and the API need of their host: locks between processes, programs that it lacks, and its trust store. */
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

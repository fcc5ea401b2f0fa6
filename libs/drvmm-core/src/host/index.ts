/** What the CLI and the agent both need of their host: locks between processes, and programs that it lacks. */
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

/** What a kind of DVOS in another package implements, and the code that its containers share with those here. */
export { Changes, ChangesByPid } from './changes.js';
export {
  type ContainerOptions,
  type ContainerStatus,
  callContainer,
  type DvosContainer,
  guestMemoryBytes,
  type Instrument,
} from './container.js';
export { checkUse, requireDiskFor } from './container-use.js';
export type { DvosDriver } from './driver.js';
export {
  ForwardedCall,
  PrimaryUnreachable,
  redirectTargetOf,
  redirectTo,
} from './forwarded-call.js';
export { checkImport, requireFreeBytes } from './import-check.js';
export {
  type ArchiveMethods,
  type DrvmMethod,
  type DrvmMethods,
  type FileMethods,
  forward,
  invoke,
  type Params,
  type ProcessMethods,
  type Reply,
  serveForwarded,
} from './methods.js';
export { PublishedPorts } from './published-ports.js';
export { commonStatus, type LifecycleState } from './status.js';
export {
  AWAIT_NODES_MS,
  discardsImage,
  RESTORED,
  RESUME_RETRY_MS,
  RESUMING,
  refusalOf,
  suspendedError,
  suspendWithin,
} from './suspension.js';

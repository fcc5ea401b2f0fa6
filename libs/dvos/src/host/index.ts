/** What the agent and the host halves of all drivers share. It knows no kind of DVOS. */

export { CDI_PREFIX } from '@drvs/contracts';
export { affinityOf, pin, usableCpus } from './cgroups/affinity.js';
export { type Cgroup, CgroupTree } from './cgroups/cgroup-tree.js';
export { commandInGroup } from './cgroups/command.js';
export { type CgroupFindings, detectCgroups } from './cgroups/detect.js';
export { Hierarchies } from './cgroups/hierarchies.js';
export { enterContainerScope } from './cgroups/systemd-scope.js';
export { cpuFlags, listedCpu } from './cpu.js';
export { checkDrvmId } from './drvm-id.js';
export { EnvironmentJobs } from './environments/environment-jobs.js';
export type { Gpu, GpuFindings } from './gpu.js';
export type { ImageBuilder } from './images/image-job.js';
export { ImageJobs } from './images/image-jobs.js';
export { ImagePool } from './images/image-pool.js';
export { ImageStore } from './images/image-store.js';
export { NodeKey } from './network/node-key.js';
export { checkAddress } from './network/segment.js';
export { requireUplink } from './network/uplink.js';
export type { NodeResources } from './node-resources.js';
export { Pool } from './pool/pool.js';
export { hostPressure } from './pressure.js';
export { detectPrivileges, giveUpPrivileges, type Privileges, userFor } from './privileges.js';
export { bootId, isAlive, type ProcessIdentity, readStat, signal } from './processes.js';
export { diagnosePrograms, refreshPrograms, type VersionedProgram } from './program-versions.js';
export { hostsOfWritableFolders, requireSiteFolder } from './site-folders.js';
export { hasSoftDirty } from './soft-dirty.js';
export { listNames, readText } from './sysfs.js';

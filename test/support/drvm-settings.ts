/**
 * All that is stored of a DRVM, and what a backup does with it. backup-settings.test.ts fails for a column, a table or a field of
 * a creation that is missing here, and backups.test.ts for a setting that a restore does not bring back.
 */
const list = (text: string): string[] => text.trim().split(/\s+/);

/** A DRVM that is created from a backup has the same. */
export const RESTORED = {
  Drvm: list(
    'tenantId dvos image environment replicas onDemand replicate outbound cpuWeight diskMiBps isPrivate ownerId',
  ),
  Slice: list(`cpuMilli memoryMiB diskGiB networkMbps exclusive
    ceilingCpuMilli ceilingMemoryMiB ceilingDiskGiB ceilingNetworkMbps`),
  /** In the column `request`. */
  NewDrvm: list(`policy require forbid tolerate spreadOver applications accounts guests shutdownSeconds
    firmware diskBus networkCard osType cdrom userData`),
  tables: list('DeviceAllocation DrvmAffinity'),
};

/** In the backup under these words. A restore names them: they give access, end the DRVM, or belong to one node. */
export const NAMED = {
  Drvm: { pinnedCpus: 'pinned CPUs', address: 'address', addressSettings: 'address' },
  tables: { Lease: 'lease', DrvmShare: 'shares', PublishedPort: 'published ports' },
};

/** Fields of a creation that end up in the columns and tables above. */
export const STORED_ELSEWHERE =
  list(`name tenant owner dvos image environment cpu memoryMiB diskGiB networkMbps nodes exclusive replicas
  replicate onDemand ceiling affinity antiAffinity devices lease`);

/** Identity, state, measurements and history. */
export const NOT_SETTINGS = {
  Drvm: list(`id name request linuxNumber state wantedState detail detailText authorityCertificate authorityKey generation homeIndex homeEpoch
    storageVersion adoptedGeneration replicaReport isReleased suspendedAt suspendedRules
    startRefusedAt stops discardedAtStop awaitsRestore nextSliceIndex createdAt`),
  Slice:
    list(`id drvmId tenantId nodeId pool index heldCpuMilli heldMemoryMiB heldDiskGiB heldNetworkMbps heldSince isReleased
    chargedCpuMilli chargedMemoryMiB chargedHeldCpuMilli chargedHeldMemoryMiB chargedDiskGiB chargedHeldDiskGiB
    specGeneration termsGeneration appliedGeneration leaving parking incoming isHome isInStep
    retiring host port certificate containerState containerDetail containerDetailText containerVersion isStorageLost reportedAt isolation usedCpuMilli
    usedMemoryMiB processes failingCheckpoints activeJobs waitingJobs idleSince loans loanMemoryMiB classLoanId`),
  NewDrvm: list('candidate whenFull dryRun'),
  // A seat and its deliveries belong to a course, and stay with the original. A token belongs to its owner.
  tables:
    list(`Slice CourseSeat HandOutDelivery PrivateDrvm DrvmTombstone QuarantinedCopy Operation SliceChange Departure Event Backup
    EnergyShare WaitingRequest Run RunOutput Alert ApplicationSession ApiToken DrvmDiskUse DrvmUser FormerTeammate LimitedUse FinalBackup EnvironmentDeparture`),
};

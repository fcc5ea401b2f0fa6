import { DVOS_CAPABILITIES, type DvosKindView } from '@drvs/contracts';

export const DVOS_KINDS: DvosKindView[] = Object.entries(DVOS_CAPABILITIES).map(
  ([name, { programFormat, memoryOverheadMiB, migration, replicas, consoles, snapshots }]) => ({
    name,
    programFormat: programFormat.extension,
    memoryOverheadMiB,
    migration: migration !== null,
    replicas,
    consoles,
    snapshots,
  }),
);

import { capabilitiesOf, VmSpec } from '@drvs/contracts';

/** Undefined for a kind without guests. */
export const vmSpecOf = ({ dvos, request }: { dvos: string; request?: unknown }): VmSpec | undefined =>
  capabilitiesOf(dvos).guests ? VmSpec.parse((request as { vm?: unknown } | undefined)?.vm ?? {}) : undefined;

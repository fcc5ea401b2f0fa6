import { type ContainerSpec, type ParkedSlice } from '@drvs/contracts';
import { ceilingOf, guaranteedOf, type SpecifiedDrvm } from '../specs/container-spec.js';

/** The slices of an adopted DRVM that have no copy on their nodes, and that only the specs of the others name. */
export function parkedSlicesIn(latest: ContainerSpec, recorded: SpecifiedDrvm | null): ParkedSlice[] {
  const { definition, linux, limits } = latest;
  if (definition?.parked) return definition.parked;
  // A spec that 0.5.0 has stored has only their nodes, and the ceilings of their CPU and memory.
  const drained = linux?.drained?.filter(({ nowOn }) => nowOn === '') ?? [];
  const { guaranteed = limits, nextSliceIndex = 0 } = definition ?? {};
  return drained.map(({ node: nodeName, cpuMilli, memoryMiB }, place) => {
    const slice = recorded?.slices.find(({ node }) => node.name === nodeName);
    const size = { ...guaranteed, cpuMilli, memoryMiB };
    return {
      index: slice?.index ?? nextSliceIndex + place,
      nodeName,
      guaranteed: slice ? guaranteedOf(slice) : size,
      ceiling: slice ? ceilingOf(slice) : size,
      deviceKeys: (recorded?.devices ?? []).flatMap(({ nodeId, device }) =>
        nodeId === slice?.nodeId ? device.key : [],
      ),
    };
  });
}

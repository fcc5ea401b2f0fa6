import { type Localizable } from '@drvs/contracts';

/** The steps of one phase run concurrently; a phase begins when the one before has ended. */
export interface PlannedStep<Action extends string = string> {
  position: number;
  phase: number;
  action: Action;
  /** What the user reads. */
  name: Localizable;
  /** The slice it is about, where it is about one. */
  slice: PlannedSlice | null;
}

export interface PlannedSlice {
  sliceId: string;
  nodeId: string;
  nodeName: string;
  index: number;
}

export interface Phase<Action extends string> {
  action: Action;
  /** A function makes it one step for each node. */
  name: string | ((node: string) => Localizable);
}

export const once = <Action extends string>(action: Action, name: string): Phase<Action> => ({
  action,
  name,
});
export const onEachNode = <Action extends string>(
  action: Action,
  name: (node: string) => Localizable,
): Phase<Action> => ({
  action,
  name,
});

/** One step for each phase, or for each phase and slice. */
export function stepsOf<Action extends string>(
  phases: readonly Phase<Action>[],
  slices: readonly PlannedSlice[] = [],
): PlannedStep<Action>[] {
  const ordered = [...slices].sort((a, b) => a.index - b.index);
  const steps = phases.flatMap(({ action, name }, phase): Omit<PlannedStep<Action>, 'position'>[] =>
    typeof name === 'function'
      ? ordered.map((slice) => ({ phase, action, name: name(slice.nodeName), slice }))
      : [{ phase, action, name, slice: null }],
  );
  return steps.map((step, position) => ({ ...step, position }));
}

/** The steps grouped by phase, in order. */
export function phasesOf<Step extends PlannedStep>(steps: readonly Step[]): Step[][] {
  return [...Map.groupBy(steps, ({ phase }) => phase).entries()]
    .sort(([a], [b]) => a - b)
    .map(([, group]) => group);
}

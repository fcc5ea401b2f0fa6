import type { PlannerSettingsView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { PlannerChange } from './planner-settings.js';
import { PlannerSettings as PlannerSettingsService } from './planner-settings.service.js';
import { ChangePlannerInput, PlannerSettings, PolicyValueInput } from './plans.types.js';

@Resolver()
export class PlannerSettingsResolver {
  constructor(private readonly settings: PlannerSettingsService) {}

  @Query(() => PlannerSettings)
  async plannerSettings(@Reader() actor: Actor): Promise<PlannerSettings> {
    return settingsObject(await this.settings.show(actor));
  }

  @Mutation(() => PlannerSettings, { description: 'Contradictory settings are rejected' })
  async changePlanner(
    @Changer() actor: Actor,
    @Args('input') { modes, policy, windows, generation }: ChangePlannerInput,
  ): Promise<PlannerSettings> {
    const change = PlannerChange.parse({
      modes: modes ? Object.fromEntries(modes.map(({ kind, mode }) => [kind, mode])) : undefined,
      policy: policy ? nested(policy) : undefined,
      windows: windows?.map(withoutNulls),
    });
    return settingsObject(await this.settings.change(actor, change, generation ?? null));
  }
}

/** `power.nodesMin` as {power: {nodesMin}}. */
function nested(values: readonly PolicyValueInput[]): Record<string, unknown> {
  const tree: Record<string, unknown> = {};
  for (const { name, value } of values) {
    const [group, inner] = name.split('.', 2) as [string, string | undefined];
    if (inner === undefined) tree[group] = value ?? null;
    else tree[group] = { ...(tree[group] as object | undefined), [inner]: value ?? null };
  }
  return tree;
}

function settingsObject({ modes, policy, changed, ...view }: PlannerSettingsView): PlannerSettings {
  const values = Object.entries(policy).flatMap(([name, value]) =>
    typeof value === 'number'
      ? [{ name, value }]
      : Object.entries(value).map(([inner, number]) => ({ name: `${name}.${inner}`, value: number })),
  );
  return {
    ...view,
    modes: Object.entries(modes).map(([kind, mode]) => ({ kind, mode })),
    policy: values.map(({ name, value }) => ({ name, value, isDefault: !changed.includes(name) })),
  };
}

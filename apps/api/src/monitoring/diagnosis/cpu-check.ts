/** Which nodes can exchange the tasks of `linux` DRVMs, by the rule that moves and drains apply. */
import { type CpuProfile, cpuMismatch, joinMessages, type Localizable, msg } from '@drvs/contracts';
import { cpuOf } from '../../cluster/nodes/node-cpu.js';
import type { Node } from '../../gen/client.js';
import { ok, someOf, type Verdict, warning } from './findings.js';

const MAX_FLAGS_NAMED = 12;

/** Nodes that can exchange tasks in both directions. */
interface Group {
  readonly cpu: CpuProfile;
  readonly names: string[];
}

/** @returns one verdict for each group of each storage pool, since a DRVM stays in its pool */
export function checkCpus(nodes: readonly Pick<Node, 'name' | 'foundTraits' | 'inventory'>[]): Verdict[] {
  const pools = new Map<string, Group[]>();
  for (const { name, foundTraits, inventory } of nodes) {
    const cpu = cpuOf(inventory);
    if (cpu === undefined || !foundTraits.includes('dvos:linux')) continue;
    const key = [foundTraits.find((trait) => trait.startsWith('pool:')), cpu.architecture].join();
    const groups = pools.get(key) ?? [];
    const same = groups.find((group) => canMove(group.cpu, cpu) && canMove(cpu, group.cpu));
    if (same) same.names.push(name);
    else pools.set(key, [...groups, { cpu, names: [name] }]);
  }
  const verdicts: Verdict[] = [];
  let firstNumber = 1;
  for (const groups of pools.values()) {
    const { names } = groups[0]!;
    if (groups.length > 1) {
      groups.sort((a, b) => a.cpu.cpuFeatures.length - b.cpu.cpuFeatures.length);
      verdicts.push(...describeGroups(groups, firstNumber));
      firstNumber += groups.length;
    } else if (names.length > 1) verdicts.push(ok(msg`${someOf(names)} can all exchange tasks`));
  }
  return verdicts;
}

const canMove = (source: CpuProfile, target: CpuProfile): boolean => cpuMismatch(source, target) === null;

/** @param groups from the fewest flags to the most, so that each differs little from the one before it */
function describeGroups(groups: readonly Group[], firstNumber: number): Verdict[] {
  const remedy = msg`A task moves only to a CPU that has all its flags and no more registers. Keep each DRVM within one group: name its nodes with --nodes, or give the group a trait (\`drvs node trait add\`) and create the DRVM with --require.`;
  return groups.map(({ cpu, names }, at) => {
    const targets = groups.flatMap((other, index) =>
      index !== at && canMove(cpu, other.cpu) ? String(firstNumber + index) : [],
    );
    const [number, members] = [firstNumber + at, someOf(names)];
    const parts = [
      targets.length > 0
        ? msg`tasks of group ${number} (${members}) can also move to group ${targets.join(', ')}`
        : msg`tasks of group ${number} (${members}) can move to no other group`,
      ...(at > 0 ? differences(cpu, groups[at - 1]!.cpu, number - 1) : []),
    ];
    return warning(joinMessages(parts, '; '), remedy);
  });
}

function differences(cpu: CpuProfile, other: CpuProfile, otherNumber: number): Localizable[] {
  const onlyIn = (a: CpuProfile, b: CpuProfile): string[] =>
    a.cpuFeatures.filter((flag) => !b.cpuFeatures.includes(flag));
  const [added, lacking] = [onlyIn(cpu, other), onlyIn(other, cpu)];
  return [
    ...(added.length > 0 ? [msg`unlike group ${otherNumber}, it has ${someOf(added, MAX_FLAGS_NAMED)}`] : []),
    ...(lacking.length > 0
      ? [msg`unlike group ${otherNumber}, it lacks ${someOf(lacking, MAX_FLAGS_NAMED)}`]
      : []),
  ];
}

import { type Localizable, msg, type Verdict, verdictOf } from '@drvs/contracts';

/** Worst first. The effects are those of nfs(5) and exports(5). */
const PROBLEMS: readonly [
  option: RegExp,
  status: Verdict['status'],
  effect: Localizable,
  remedy: Localizable,
][] = [
  [/^sec=krb5/, 'failed', msg`the users of DRVMs have no tickets`, msg`Mount it with sec=sys.`],
  [
    /^root_squash$/,
    'failed',
    msg`the agent cannot give DRVMs their folders`,
    msg`Export it to the nodes with no_root_squash.`,
  ],
  [
    /^(nolock|local_lock=(all|flock|posix))$/,
    'failed',
    msg`tasks on two nodes could hold one lock`,
    msg`Mount it without nolock and local_lock.`,
  ],
  [/^nocto$/, 'failed', msg`a node could read outdated files`, msg`Mount it without nocto.`],
  [/^soft(err)?$/, 'warning', msg`writes fail while its server is away`, msg`Mount it with hard.`],
  [
    /^lookupcache=all$/,
    'warning',
    msg`a task that waits for a file from another node may see it a minute late`,
    msg`Mount it with lookupcache=positive.`,
  ],
  [
    /^vers=3$/,
    'warning',
    msg`the locks of a failed node remain, so its guests restart only after their disks are copied`,
    msg`Mount it with vers=4.2.`,
  ],
];

/** @param options as the kernel lists them, and `root_squash` if the server does that. @returns the worst problem */
export function nfsProblem(
  path: string,
  options: readonly string[],
): (Verdict & { remedy: string }) | undefined {
  // The kernel does not list the default.
  const cachesMisses = !options.some((option) => /^(lookupcache=|noac$|acdirmax=0$)/.test(option));
  const all = cachesMisses ? [...options, 'lookupcache=all'] : options;
  for (const [pattern, status, effect, remedy] of PROBLEMS) {
    const option = all.find((each) => pattern.test(each));
    if (option)
      return {
        ...verdictOf(status, msg`the storage pool ${path} has the NFS option ${option}: ${effect}`, remedy),
        remedy: String(remedy),
      };
  }
  return undefined;
}

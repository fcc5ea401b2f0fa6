import type { Verdict } from '@drvs/contracts';

/** Worst first. The effects are those of nfs(5) and exports(5). */
const PROBLEMS: readonly [option: RegExp, status: Verdict['status'], effect: string, remedy: string][] = [
  [/^sec=krb5/, 'failed', 'the users of DRVMs have no tickets', 'Mount it with sec=sys.'],
  [
    /^root_squash$/,
    'failed',
    'the agent cannot give DRVMs their folders',
    'Export it to the nodes with no_root_squash.',
  ],
  [
    /^(nolock|local_lock=(all|flock|posix))$/,
    'failed',
    'tasks on two nodes could hold one lock',
    'Mount it without nolock and local_lock.',
  ],
  [/^nocto$/, 'failed', 'a node could read outdated files', 'Mount it without nocto.'],
  [/^soft(err)?$/, 'warning', 'writes fail while its server is away', 'Mount it with hard.'],
  [
    /^lookupcache=all$/,
    'warning',
    'a task that waits for a file from another node may see it a minute late',
    'Mount it with lookupcache=positive.',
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
      return { status, remedy, detail: `the storage pool ${path} has the NFS option ${option}: ${effect}` };
  }
  return undefined;
}

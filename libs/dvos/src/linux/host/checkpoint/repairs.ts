/** The corrections of CRIU's restore that can be turned off. */
type Repair =
  'locks' | 'orphans' | 'deleted-files' | 'next-pid' | 'terminals' | 'inodes' | 'zombies' | 'identity';

/** An agent with `DRVS_SKIP_REPAIRS=locks,inodes` leaves those out, which shows whether the comparison notices their faults. */
export const isRepairing = (repair: Repair): boolean =>
  !process.env.DRVS_SKIP_REPAIRS?.split(',').includes(repair);

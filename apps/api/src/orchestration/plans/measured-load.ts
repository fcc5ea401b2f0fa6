import { committedBytes, type NodeRule, type ProcessRow, type SentText } from '@drvs/contracts';

export interface MeasuredProcess {
  pid: number;
  /** The node's name. */
  node: string;
  /** CPU that it used, or waited for, between the two samples; thousandths of a vCPU. */
  cpuMilli: number;
  /** The room that it needs: a job's reservation, or else its use. */
  memoryBytes: number;
  /** What a move would copy. */
  usedBytes: number;
  command: string;
  pinned?: string;
  pinnedText?: SentText;
  replicaGroup?: string;
  nodeRule?: NodeRule;
}

/** No process of one thread wants more. */
const ONE_VCPU = 1_000;

/**
 * What the processes of a DRVM want of the CPU, from two samples of them. Measured use says too little where several
 * compete: a process that was ready to run in both samples wants at least its equal share of what the slice may have,
 * whether or not it got it (the host may be busy with other things). And it says too much of programs that have just
 * begun, which use up what their slice had saved: together they want no more than it may have for good, or the load
 * would seem to fit nowhere else.
 * @param reachMilli CPU that the DRVM's slice may have at most, by the node's name
 * @param isNative they are tasks or guests. These are `running` also while they sleep, so only their use counts, and they have many threads
 */
export function measuredLoad(
  before: readonly ProcessRow[],
  after: readonly ProcessRow[],
  elapsedMs: number,
  reachMilli: ReadonlyMap<string, number>,
  isNative = false,
): MeasuredProcess[] {
  const earlier = new Map(before.map((row) => [row.pid, row]));
  const isReady = (row: ProcessRow): boolean =>
    row.state === 'running' && earlier.get(row.pid)?.state === 'running';
  const alive = Map.groupBy(
    after.filter(({ state }) => state !== 'zombie'),
    ({ node }) => node,
  );
  const wants = new Map<number, number>();
  for (const [node, rows] of alive) {
    const reach = reachMilli.get(node) ?? 0;
    const share = reach / rows.filter(isReady).length;
    let sum = 0;
    for (const row of rows) {
      const usedMs = Math.max(0, row.cpuMs - (earlier.get(row.pid)?.cpuMs ?? row.cpuMs));
      const used = Math.min(reach, (usedMs / Math.max(1, elapsedMs)) * 1_000);
      const wanted = isNative ? used : Math.min(ONE_VCPU, isReady(row) ? Math.max(used, share) : used);
      wants.set(row.pid, wanted);
      sum += wanted;
    }
    if (sum > reach) for (const { pid } of rows) wants.set(pid, (wants.get(pid)! * reach) / sum);
  }
  return after.flatMap(
    ({ pid, node, state, command, pinned, pinnedText, replicaGroup, nodeRule, ...memory }) =>
      state === 'zombie'
        ? []
        : [
            {
              pid,
              node,
              cpuMilli: Math.round(wants.get(pid)!),
              memoryBytes: committedBytes(memory),
              usedBytes: memory.memoryBytes,
              command,
              pinned,
              pinnedText,
              replicaGroup,
              ...(nodeRule && { nodeRule }),
            },
          ],
  );
}

import {
  type ContainerState,
  type DrvmState,
  joinMessages,
  type Localizable,
  msg,
  textFields,
} from '@drvs/contracts';

/** `absent`: the node holds no container of it (yet); `lost`: the node is down, so nobody knows. */
export type SliceCondition = ContainerState['state'] | 'absent' | 'lost';

export interface SliceReport {
  node: string;
  index: number;
  condition: SliceCondition;
  /** The cause, as the node reports it. */
  detail?: Localizable;
  isStorageLost?: boolean;
}

export interface DrvmCondition {
  state: DrvmState;
  /** Why it is not as wanted; empty when it is. */
  detail: string;
  detailText?: Localizable;
}

const WORDS: Record<SliceCondition, (node: string) => Localizable> = {
  starting: (node) => msg`the container on ${node} is starting`,
  running: (node) => msg`the container on ${node} runs`,
  degraded: (node) => msg`the container on ${node} is degraded`,
  stopped: (node) => msg`the container on ${node} is stopped`,
  failed: (node) => msg`the container on ${node} has failed`,
  absent: (node) => msg`the container on ${node} is missing`,
  lost: (node) => msg`the container on ${node} is on a node that is down`,
};

function describe({ node, condition, detail }: SliceReport): Localizable {
  const hasCause = detail && ['starting', 'degraded', 'failed'].includes(condition);
  return joinMessages([WORDS[condition](node), ...(hasCause ? [detail] : [])], ': ');
}

/**
 * What state a DRVM is in, from what is wanted of it and what its containers are. It is `running` only when every
 * container runs; with some of them it is `degraded`, with none `failed` (when it should run) or `stopped`.
 */
export function drvmCondition(wanted: 'running' | 'stopped', slices: readonly SliceReport[]): DrvmCondition {
  const off = slices.filter(({ condition }) =>
    wanted === 'running' ? condition !== 'running' : condition !== 'stopped' && condition !== 'absent',
  );
  const why = textFields('detail', joinMessages(off.map(describe), '; '));
  if (wanted === 'stopped') {
    // A node that is down and comes back is made to stop then; until then nothing of the DRVM can be used.
    const up = off.some(({ condition }) => condition !== 'lost' && condition !== 'failed');
    return { state: up ? 'degraded' : 'stopped', ...why };
  }
  if (off.length === 0) return { state: 'running', detail: '' };
  const lost = off.find(({ condition, isStorageLost }) => condition === 'degraded' && isStorageLost);
  if (lost)
    return { state: 'failed', ...(lost.detail === undefined ? why : textFields('detail', lost.detail)) };
  const alive = slices.some(({ condition }) => ['running', 'degraded', 'starting'].includes(condition));
  return { state: alive ? 'degraded' : 'failed', ...why };
}

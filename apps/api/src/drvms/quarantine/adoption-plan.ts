import {
  type ContainerSpec,
  capabilitiesOf,
  DrvsError,
  type HomePlace,
  type Localizable,
  msg,
  type StoredCopy,
} from '@drvs/contracts';

/** A copy that its node has just described. */
export interface Candidate extends StoredCopy {
  spec: ContainerSpec;
  nodeId: string;
  node: string;
  /** Why it is quarantined; null when the database knows it as it is. */
  reason: string | null;
}

interface RecordedDrvm {
  homeIndex: number;
  homeEpoch: number;
  slices: readonly { index: number; isStorageLost: boolean; node: { name: string } }[];
}

export interface AdoptionPlan {
  /** The latest configuration of the DRVM; null when that is the database's. */
  latest: ContainerSpec | null;
  home: HomePlace;
  primary: Candidate;
  /** The copies that make up the DRVM. */
  members: Candidate[];
  /** Slices of the DRVM of which no copy was found. */
  missing: { index: number; node: string }[];
}

const reachesFiles = ({ spec, hasFiles }: Candidate): boolean =>
  hasFiles || capabilitiesOf(spec.dvos).pooledFiles;

/**
 * Works out what a DRVM consists of: the latest spec names its slices, and the highest epoch names its primary.
 * @param emptyNodes those that responded without a usable copy
 * @throws DrvsError StateConflict when its current files may be on a node that has not responded
 */
export function planAdoption(
  name: string,
  recorded: RecordedDrvm | null,
  copies: readonly Candidate[],
  emptyNodes: readonly string[],
): AdoptionPlan {
  const newestFirst = copies.toSorted((a, b) => b.spec.generation - a.spec.generation);
  const latest = newestFirst.find(({ reason }) => !recorded || reason === 'newer')?.spec ?? null;
  const places = newestFirst.flatMap(({ home }) => home ?? []);
  if (recorded) places.push({ index: recorded.homeIndex, epoch: recorded.homeEpoch });
  // A primary outside the latest spec was started from the restored database, in ignorance of the real one.
  const [home] = places
    .filter(({ index }) => latest?.peers.some((peer) => peer.index === index) ?? true)
    .sort((a, b) => b.epoch - a.epoch);
  const slices =
    latest?.peers.map(({ index, nodeName }) => ({ index, node: nodeName })) ??
    recorded?.slices.map(({ index, node }) => ({ index, node: node.name })) ??
    [];
  const primaries = newestFirst.filter((copy) => copy.spec.index === home?.index && reachesFiles(copy));
  if (primaries.length > 1) {
    throw new DrvsError(
      'StateConflict',
      msg`${primaries.map(({ node }): Localizable => node).reduce((a, b) => msg`${a} and ${b}`)} both hold a primary copy of ${name}`,
      {
        hint: msg`Move the folder of the wrong one aside and restart its agent, or erase it: \`drvs quarantine purge ${name} --node NODE\`.`,
      },
    );
  }
  // Without a current copy, an outdated one is worth having: the containers serve it only when asked to accept it.
  const isLost =
    !latest &&
    (recorded?.slices.some(({ isStorageLost }) => isStorageLost) ||
      !copies.some((copy) => copy.reason === null && reachesFiles(copy)));
  // When no node is left to wait for, the DRVM is adopted even without files: its start then reports the loss.
  const isSurveyed = slices.every(
    ({ node }) => emptyNodes.includes(node) || copies.some((copy) => copy.node === node),
  );
  // A replica stands in for a primary that is lost: whether it is in sync and takes over is for the containers to decide.
  const primary =
    primaries[0] ??
    newestFirst.find(
      (copy) =>
        copy.spec.replication &&
        copy.hasFiles &&
        copy.home?.epoch === home?.epoch &&
        copy.reason !== 'superseded',
    ) ??
    newestFirst.find(({ hasFiles }) => isLost && hasFiles) ??
    newestFirst.find(({ spec }) => isSurveyed && spec === latest);
  if (!home || !primary) {
    const node = slices.find(({ index }) => index === home?.index)?.node ?? msg`its node`;
    throw new DrvsError(
      'StateConflict',
      msg`no connected node has the current files of ${name} with a readable spec`,
      {
        hint: msg`Start or upgrade the agent of ${node}, or enrol it again with its data folder (\`drvs node enroll-token\`). Nothing was changed.`,
      },
    );
  }
  const belongs = ({ spec, reason, hasFiles }: Candidate): boolean =>
    slices.some(({ index }) => index === spec.index) ||
    (isLost && hasFiles) ||
    // A former primary that rejoined a DRVM without replicas would drop its files.
    (!latest && reason === 'detached' && (!hasFiles || spec.replication !== undefined));
  const members = [primary];
  for (const copy of newestFirst) {
    if (belongs(copy) && !members.some(({ spec }) => spec.index === copy.spec.index)) members.push(copy);
  }
  if (members.every(({ reason }) => reason === null) && !latest) {
    throw new DrvsError(
      'StateConflict',
      msg`the quarantined copies of ${name} are older than the one on ${primary.node}`,
      {
        hint: msg`Check its files, then erase the old copies with \`drvs quarantine purge ${name}\`.`,
      },
    );
  }
  const missing = slices.filter(({ index }) => !members.some(({ spec }) => spec.index === index));
  return { latest, home, primary, members: members.sort((a, b) => a.spec.index - b.spec.index), missing };
}

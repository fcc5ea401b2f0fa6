/** Two nodes cannot tell a failure from a partition: a majority needs a third. */
const MIN_QUORUM_NODES = 3;

/** The fewest nodes on which a DRVM keeps all its replicas and, if it is replicated, a quorum after the loss of one. */
export const minNodesFor = (replicas = 1): number =>
  replicas > 1 ? Math.max(replicas, MIN_QUORUM_NODES) : 1;

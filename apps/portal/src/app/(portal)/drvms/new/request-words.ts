/** What is asked for, as the form has it. */
export interface WishedDrvm {
  name: string;
  tenant: string | null;
  cpu: number;
  memoryMiB: number;
  diskGiB: number;
  /** Null: as the planner sees fit. */
  nodeCount: number | null;
  /** The number of nodes that hold a replica. */
  replicas: number;
  guests?: number;
  firmware?: string;
  diskBus?: string;
  networkCard?: string;
  osType?: string;
  userData?: string;
  policy: string;
  dvos?: string;
  image?: string;
  environment?: string;
  accounts?: string;
  owner?: string;
  onDemand?: boolean;
}

/** The request that the form would make, as a command line of `drvs`. Names are of letters, digits and hyphens. */
export function asCommand(wished: WishedDrvm): string {
  const { name, tenant, cpu, memoryMiB, diskGiB, nodeCount, replicas, policy, dvos } = wished;
  return [
    `drvs drvm create ${name}`,
    ...(tenant === null ? [] : [`--tenant ${tenant}`]),
    ...(wished.owner === undefined ? [] : [`--owner ${wished.owner}`]),
    ...(dvos === undefined ? [] : [`--dvos ${dvos}`]),
    ...(wished.image === undefined ? [] : [`--image ${wished.image}`]),
    ...(wished.accounts === undefined ? [] : [`--accounts ${wished.accounts}`]),
    ...(wished.environment === undefined ? [] : [`--environment ${wished.environment}`]),
    `--cpu ${cpu}`,
    `--memory ${memoryMiB}Mi`,
    ...(diskGiB > 0 ? [`--disk ${diskGiB}Gi`] : []),
    ...(nodeCount === null ? [] : [`--nodes ${nodeCount}`]),
    ...(wished.guests ? [`--guests ${wished.guests}`] : []),
    ...(wished.firmware ? [`--firmware ${wished.firmware}`] : []),
    ...(wished.diskBus ? [`--disk-bus ${wished.diskBus}`] : []),
    ...(wished.networkCard ? [`--network-card ${wished.networkCard}`] : []),
    ...(wished.osType ? [`--os-type ${wished.osType}`] : []),
    ...(wished.userData ? ['--user-data FILE'] : []),
    ...(replicas === 1 ? [] : [`--replicas ${replicas}`]),
    `--policy ${policy}`,
    ...(wished.onDemand ? ['--on-demand'] : []),
  ].join(' ');
}

/** The same for REST, by curl. @param origin of the portal, for instance https://drvs.example.org */
export function asRest({ nodeCount, ...wished }: WishedDrvm, origin: string): string {
  const body = JSON.stringify({ ...wished, ...(nodeCount !== null && { nodes: nodeCount }) });
  return [
    `curl -X POST ${origin}/api/v1/drvms \\`,
    '  -H "Authorization: Bearer $DRVS_TOKEN" -H "Content-Type: application/json" \\',
    `  -d '${body.replaceAll("'", '\\u0027')}'`,
  ].join('\n');
}

/** The same as a mutation of GraphQL. */
export function asGraphql({ nodeCount, ...wished }: WishedDrvm): string {
  const fields = Object.entries({ ...wished, ...(nodeCount !== null && { nodeCount }) })
    .filter(([, value]) => value !== null)
    .map(([field, value]) => `${field}: ${JSON.stringify(value)}`);
  return `mutation {\n  createDrvm(input: { ${fields.join(', ')} }) {\n    drvm { id }\n    operation { id }\n  }\n}`;
}

/** Whether the request has all that a plan needs. */
export const isWhole = ({ tenant, cpu, memoryMiB, diskGiB, nodeCount }: WishedDrvm): boolean =>
  tenant !== null && cpu > 0 && memoryMiB > 0 && diskGiB >= 0 && !Number.isNaN(nodeCount);

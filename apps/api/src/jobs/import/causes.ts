/** Why a setting is not imported as it stands. A preview lists the causes in this order. */
import type { QueueImportView } from '@drvs/contracts';
import { type EntryKind, keyOf, type Setting } from './entry.js';

const ACCESS = {
  closed:
    'DRVS cannot express this restriction, so a new partition that has it is closed. Choose its projects, and then open it.',
  closedForUnknown:
    'This is unknown or cannot be read, and may be a restriction, so a new partition that has it is closed.',
  needsDump:
    'Without the file of `sacctmgr dump` it is unknown who may use this, so a new partition is closed and a QOS is left out.',
  nobody: 'This leaves no project, QOS or node, so a new partition or QOS is closed.',
  staysOpen:
    'This exists in DRVS and stays open, although the import would close a new one. Check who may use it.',
  staysRestricted:
    'In DRVS this is closed or limited to some projects or QOS, and the files do not say so. An import lifts no such restriction.',
  parentDenied:
    "DRVS admits a project with all projects below it, so an account's own users lose access where one of its subaccounts has none.",
  perUser: 'DRVS grants partitions and QOS to whole projects, and this user gets fewer than in Slurm.',
  needsPartitions:
    'This user is not kept out of the partitions that the files do not define. Import slurm.conf together with the dump, and choose the projects of the other partitions.',
  barredUser: 'This user may run no jobs in the account, and is not added to its project.',
  administrator:
    'An import grants no rights on the DRVM. Share it with `manage` if this user is to manage its queue.',
  unenforced: 'This is not enforced. Everybody who may use the DRVM can submit jobs, also without a project.',
};

const UNREADABLE = {
  notSetting: 'This is not of the form KEY=VALUE.',
  badValue: 'The value cannot be read, or is out of the range that DRVS takes.',
  badName: 'DRVS does not allow this name, so it is left out with all that belongs to it.',
  unknownKey: 'The import does not know this key. Check its spelling.',
};

const POLICY = {
  noEquivalent: 'DRVS has no such rule or limit.',
  unknownQos: 'The files do not define this QOS. Add the output of `sacctmgr -P show qos`.',
  priority:
    'DRVS orders jobs by tier, then by the priority of their QOS, then by fair share. It has no weights or other factors.',
  preemption:
    'In DRVS jobs are moved or saved for a partition of a higher tier that lists its projects. For any other, only those of the QOS `preemptible` are.',
  nodeCommand:
    'Set this on each node, as DRVS_PROLOG, DRVS_EPILOG or DRVS_HEALTH_COMMAND in /etc/drvs/agent.conf.',
  hook: "Of the site's scripts and plugins around a job, DRVS runs only a node's prolog and epilog.",
  nodeState: 'DRVS keeps the state of its nodes itself. Drain a node that is to take no jobs.',
  traitsNeedRights: 'Only a supra-administrator can give nodes features. Ask one to repeat the import.',
  featureName: 'A feature becomes a trait of a node only if it is a plain word.',
  otherResource: 'GPUs are the only generic resource of DRVS.',
  mixedGpus:
    'gres.conf does not say which GPU of the node has which type. Name them with `drvs job gpu-type set`.',
  associationLimit:
    'DRVS has this limit for the queue, a partition or a QOS, but not for one account or user.',
  overridden:
    'An account, user or QOS overrides this default, while a limit of the whole queue would bind them too.',
  shares: 'In DRVS the members of a project have equal shares, and each project has shares of its own.',
  decay:
    'Slurm lets this usage decay or resets it, while a budget in DRVS only runs out. Set one with `drvs project set`.',
  defaultAccount:
    "In DRVS a person's default project is their first, which is not this one. They must give --account.",
  defaultQos: 'DRVS has one default QOS for all projects, so these jobs must give --qos.',
};

const APPROXIMATE = {
  state: 'A new partition is closed: it refuses new jobs, and starts none of those that wait.',
  strictPriority: 'In DRVS a higher priority of the QOS always goes before fair share.',
  nowEnforced:
    'Slurm does not enforce all limits and QOS of these accounts, because of AccountingStorageEnforce. DRVS will.',
  gpuNumbers:
    'The number of each device file is taken as the number of the GPU. Compare them with `drvs device list`.',
  manyNodes:
    'The partitions name too many nodes for one policy, so only those that DRVS has are kept. Import again as more join.',
};

const UNNEEDED = {
  daemon: "These set up Slurm's daemons, plugins and logs.",
  hardware: 'DRVS detects the addresses and hardware of nodes.',
  description: 'DRVS keeps no descriptions or workload keys.',
};

export type Cause = keyof (typeof ACCESS &
  typeof UNREADABLE &
  typeof POLICY &
  typeof APPROXIMATE &
  typeof UNNEEDED);

export const CAUSES: Record<QueueImportView['omissions'][number]['kind'], Partial<Record<Cause, string>>> = {
  access: ACCESS,
  unreadable: UNREADABLE,
  policy: POLICY,
  approximate: APPROXIMATE,
  unneeded: UNNEEDED,
};

/** Each word is a pattern for a whole key in lower case. */
const keys = (words: string): RegExp => new RegExp(`^(?:${words.trim().split(/\s+/).join('|')})$`);

type Rules = readonly (readonly [RegExp, Cause])[];

const MEMORY_AND_CPUS = 'defcpupergpu defmemper(gpu|node) maxmemper(cpu|node) overtimelimit disablerootjobs';
const ASSOCIATION: Rules = [
  [keys('description organization comment (default)?wckeys? classification id'), 'description'],
  [keys('priority'), 'priority'],
  [keys('fairshare'), 'shares'],
  [keys('adminlevel'), 'administrator'],
  [keys('maxjobs maxsubmitjobs maxwalldurationperjob'), 'associationLimit'],
  [keys('(grp|max|min).* flags'), 'noEquivalent'],
];

/** The causes for keys that no mapping has taken. The first match counts. */
const RULES: Record<EntryKind, Rules> = {
  site: [
    [keys('accountingstorageenforce'), 'unenforced'],
    [keys('priority.* fairshare.*'), 'priority'],
    [keys('preempt.*'), 'preemption'],
    [keys('prolog epilog healthcheckprogram'), 'nodeCommand'],
    [
      keys('(task|srun|resv)?(pro|epi)log(slurmctld)? jobsubmitplugins clifilterplugins plugstackconfig'),
      'hook',
    ],
    [keys('downnodes'), 'nodeState'],
    [
      keys(`${MEMORY_AND_CPUS} privatedata mcs.* max(arraysize|jobcount|stepcount|taskspernode|batchrequeue) enforcepartlimits
        jobrequeue jobfileappend requeueexit(hold)? killonbadexit resvoverrun vsizefactor dependencyparameters`),
      'noEquivalent',
    ],
    [
      keys(`accounting.* acctgather.* allowspecresourcesusage auth.* backup.* batchstarttimeout bcast.* burstbuffer.* cachegroups
        certgen.* certmgr.* checkpointtype clustername communicationparameters completewait control(addr|machine) corespecplugin
        cpufreq.* credtype cryptotype dataparserparameters debugflags defaultstorage.* eiotimeout epilog.* extsensors.* fastschedule
        federationparameters firstjobid frontendname getenvtimeout gpufreqdef grestypes groupupdate.* hashplugin healthcheck.*
        httpparsertype inactivelimit interactivestepoptions job(acct|checkpoint|comp|container|credential).* keepalivetime killwait
        launch.* logtimeformat mail.* max(dbdmsgs|jobid|nodecount) memlimitenforce messagetimeout metricstype minjobage mpi.*
        msgaggregationparams namespacetype nodefeaturesplugins plugindir power.* prep.* proctracktype prolog.* propagate.*
        rebootprogram reconfigflags resume.* returntoservice routeplugin sallocdefaultcommand sbcastparameters scheduler.*
        scronparameters select.* slurm.* srunportrange statesavelocation suspend.* switch.* blockname taskplugin.* tcptimeout tls.*
        tmpfs topology.* trackwckey treewidth unkillablestep.* urlparsertype usepam waittime x11parameters
        cgroup.* constrain.* allowed(ram|swap|kmem|devices).* (max|min)(ram|swap|kmem).* taskaffinity
        archive.* purge.* dbd.* storage.* debuglevel logfile pidfile`),
      'daemon',
    ],
  ],
  node: [
    [keys('state reason'), 'nodeState'],
    [keys('weight corespeccount cpuspeclist memspeclimit restrictedcorespergpu'), 'noEquivalent'],
    [
      keys(
        'nodeaddr bcastaddr port boards sockets(perboard)? corespersocket threadspercore cpus procs cpubind realmemory tmpdisk topology',
      ),
      'hardware',
    ],
  ],
  nodeSet: [],
  partition: [
    [keys('priorityjobfactor tresbillingweights'), 'priority'],
    [keys('preemptmode gracetime'), 'preemption'],
    [keys('(resume|suspend)time(out)? powerdownonidle selecttypeparameters cpubind topology'), 'daemon'],
    [
      keys(
        `${MEMORY_AND_CPUS} alternate exclusive(user|topo)? hidden lln maxcpusper(node|socket) minnodes oversubscribe shared`,
      ),
      'noEquivalent',
    ],
  ],
  gres: [[keys('autodetect count cores cpus files? multiplefiles flags links'), 'hardware']],
  qos: [
    [keys('preempt.* gracetime'), 'preemption'],
    [keys('(usage|limit).*'), 'noEquivalent'],
    ...ASSOCIATION,
  ],
  cluster: ASSOCIATION,
  account: ASSOCIATION,
  user: ASSOCIATION,
};

/** Values that ask for what DRVS does anyway. */
const AS_IN_DRVS =
  keys(`state=(unknown|idle) (hidden|lln|exclusiveuser|exclusivetopo|oversubscribe|shared|disablerootjobs)=no
  preemptmode=(off|cluster) preempttype=preempt/none (gracetime|preemptexempttime|overtimelimit|vsizefactor|killonbadexit)=[0:]+
  minnodes=[01] (max|def)memper(cpu|node|gpu)=0 (max|grp).*=(unlimited|infinite|-1) (priorityjobfactor|fairshare|jobrequeue)=1
  usagefactor=1(\\.0*)? flags=denyonlimit adminlevel=none enforcepartlimits=(yes|any) priorityflags=fair_tree
  prioritytype=priority/multifactor accountingstorageenforce=(0|none) .*=`);

/** For a setting that no mapping has taken. @returns undefined if DRVS behaves as it says */
export function causeOf(kind: EntryKind, setting: Setting): Cause | undefined {
  if (setting.value === undefined) return 'notSetting';
  const key = keyOf(setting);
  const cause = RULES[kind].find(([pattern]) => pattern.test(key))?.[1];
  if (cause === undefined) return 'unknownKey';
  return AS_IN_DRVS.test(`${key}=${setting.value.toLowerCase()}`) ? undefined : cause;
}

/** Why a step is in a plan: a closed vocabulary, for programs and translations. */
export type StepReason =
  | 'hot-node'
  | 'hot-slice'
  | 'rule-broken'
  | 'empty-node'
  | 'node-can-be-emptied'
  | 'maintenance'
  | 'makes-room'
  | 'holds-more-than-it-needs'
  | 'needs-more'
  | 'owner-comes-first'
  | 'demand-rises'
  | 'too-few-on'
  | 'request-waits'
  | 'node-lost'
  | 'maintenance-over'
  | 'taken-back';

/** Why something is not in a plan: a closed vocabulary too. */
export type RejectionRule =
  | 'no-room'
  | 'too-large'
  | 'would-be-hot'
  | 'not-eligible'
  | 'exclusive'
  | 'replicas-together'
  | 'pinned-process'
  | 'pinned-task'
  | 'cpu-mismatch'
  | 'job-excludes'
  | 'cooling-down'
  | 'not-long-enough'
  | 'churn-budget'
  | 'no-payback'
  | 'minimum-nodes'
  | 'headroom'
  | 'no-power-control'
  | 'failed-to-wake'
  | 'not-fenced'
  | 'at-ceiling'
  | 'nothing-to-lend'
  | 'lending'
  | 'not-up'
  | 'surge-limit'
  | 'moved-on'
  | 'no-longer-so'
  | 'busy'
  | 'stopped-home'
  | 'batch-primary'
  | 'no-migration'
  | 'published-port'
  | 'quorum'
  | 'replica-down'
  | 'suspended-primary'
  | 'home-lost';

const RULE_WORDS: Record<RejectionRule, string> = {
  'no-room': 'not enough free capacity',
  'too-large': "it needs more than the node's total capacity",
  'would-be-hot': 'the node would be overloaded',
  'not-eligible': 'traits or taints do not match',
  exclusive: 'exclusive use or anti-affinity',
  'replicas-together': 'two replicas would share a node',
  'pinned-process': 'its DRVM holds a device of the node',
  'pinned-task': 'a task cannot be migrated',
  'cpu-mismatch': 'its tasks cannot continue on a different kind of CPU',
  'job-excludes': 'the partition or constraint of one of its jobs excludes the other nodes',
  'cooling-down': 'it was moved recently',
  'not-long-enough': 'the condition has not lasted long enough',
  'churn-budget': 'the hourly limit on moves is reached',
  'no-payback': 'the cost would exceed the benefit',
  'minimum-nodes': 'a minimum number of nodes must stay on',
  headroom: 'too little headroom would remain',
  'no-power-control': 'no power driver can power it on again',
  'failed-to-wake': 'it previously failed to power on',
  'not-fenced': 'the node is not confirmed to be off',
  'at-ceiling': 'it is already at its ceiling',
  'nothing-to-lend': 'no DRVM on its node has spare resources to lend',
  lending: 'lending controls CPU allocation while it is enabled',
  'not-up': 'the target node is down, or accepts no new work',
  'surge-limit': 'the limit on concurrent power changes is reached',
  'moved-on': 'it has since been moved or changed',
  'no-longer-so': 'the cluster has changed since the plan ran',
  busy: 'its DRVM is being changed, or is not responding',
  'stopped-home': 'its DRVM is stopped, and its files are there',
  'batch-primary': 'the queue and files of a batch DRVM cannot move while it runs',
  'no-migration': 'its DVOS cannot migrate running programs',
  'published-port': 'a move would close a published port',
  quorum: 'its replicated DRVM would have too few nodes to fail over',
  'replica-down': 'another node of its replicated DRVM is down',
  'suspended-primary': 'the programs of its suspended DRVM are saved there',
  'home-lost': 'the primary of its DRVM was there, with the servers and files',
};

export const wordsFor = (rule: RejectionRule): string => RULE_WORDS[rule];

const ADVICE: Partial<Record<RejectionRule, string>> = {
  'no-room':
    'free that much on one node (`drvs drvm resize`, `drvs plan reallocate`), power on a node, or add one',
  'too-large': 'make the slice smaller (`drvs drvm resize`), or add a larger node',
  'would-be-hot': 'wait until the load falls, or add a node',
  'not-eligible': 'give a node the traits that the DRVM requires, or let the DRVM tolerate its taints',
  exclusive: 'drain another node for it, or drop its exclusive use of nodes',
  'replicas-together': 'add a node, or keep fewer replicas',
  'pinned-process': 'stop the programs that use the device, and detach it',
  'pinned-task':
    'remove the cause and move it (`drvs migrate`); if it is a task, you can also wait for it or stop it (`drvs kill`)',
  'cpu-mismatch': 'make room on a node with the same kind of CPU, or wait until the tasks have exited',
  'job-excludes': 'save the jobs when you drain (`--then save`), or wait until those jobs have ended',
  'cooling-down': 'wait, or lower coolDownSeconds (`drvs policy set`)',
  'not-long-enough': 'wait, or lower hotHoldSeconds or coldHoldSeconds (`drvs policy set`)',
  'churn-budget': 'wait an hour, or raise movesPerHourPerNode (`drvs policy set`)',
  'no-power-control': 'give the node a power driver (`drvs node power`)',
  'failed-to-wake': 'check the node, then clear the failure (`drvs node power`)',
  'not-fenced': 'cut its power, or confirm that it is off',
  'at-ceiling': 'raise its ceiling (`drvs drvm resize`)',
  lending: 'disable lending (`drvs policy lending off`) to let plans reallocate CPU',
  'minimum-nodes': 'lower power.nodesMin (`drvs policy set`)',
  headroom: 'lower power.headroomKept (`drvs policy set`)',
  'not-up': 'uncordon or start a node',
  'stopped-home': 'start the DRVM (`drvs drvm start`), or delete it',
  'suspended-primary':
    'bring the node back, or give the programs up (`drvs drvm start DRVM --discard-programs`)',
  'home-lost': 'bring the node back, or restore a snapshot of the DRVM (`drvs drvm restore`)',
  'batch-primary': 'stop the DRVM (`drvs drvm stop`); its jobs stay queued',
  'no-migration': 'wait until its programs on that node have exited, or stop them (`drvs kill`)',
  'published-port': 'unpublish the port (`drvs drvm network`), or drain the node',
  quorum:
    'add or uncordon a node that the DRVM is not on, or accept the risk (`drvs node drain NODE --allow-unprotected`)',
  'replica-down': 'bring that node back, or replace it (`drvs plan evacuate NODE`)',
  busy: 'wait for the operation to finish (`drvs op list`), or check the DRVM (`drvs drvm show`)',
};

/** What somebody could change so that a rule no longer stands in the way; null where nothing need be done. */
export const adviceFor = (rule: RejectionRule): string | null => ADVICE[rule] ?? null;

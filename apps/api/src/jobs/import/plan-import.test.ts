import { DrvsError, type Partition, QueuePolicy } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { type ImportTarget, planImport } from './plan-import.js';
import { readFiles } from './read-files.js';

const SLURM_CONF = `ClusterName=uni
SlurmctldHost=head   # a comment
AccountingStorageEnforce=limits,qos
AccountingStoragePass=secret
DefMemPerCPU=2000
PriorityWeightQOS=1000
Licenses=matlab:5,ansys
NodeName=DEFAULT CPUs=64 Features=ib
NodeName=n[01-03]
NodeName=g[1-2] Features=ib,nvlink Gres=gpu:a100:4
NodeSet=gpus Feature=nvlink
PartitionName=DEFAULT MaxTime=1-0 State=UP
PartitionName=short Nodes=n[01-02],\\
n03 Default=YES DefaultTime=30 MaxNodes=2
PartitionName=gpu Nodes=gpus AllowAccounts=Science QOS=gpu PriorityTier=5 AllowQos="normal,long" DefMemPerCPU=4G
`;
/** The form is that of Slurm 22.05, with the lines of QOS that later releases put first. */
const DUMP = `QOS - 'normal':Description='Normal QOS default'
QOS - 'long':Priority=10:MaxWallDurationPerJob=10080:MaxTRESPerUser=cpu=64,mem=4096
QOS - 'gpu':MaxTRESPerUser=gres/gpu=2:MaxJobsPerUser=4
# To edit this file start with a cluster line for the new cluster
Cluster - 'uni':Fairshare=1:MaxSubmitJobs=500:QOS='normal'
Parent - 'root'
User - 'root':DefaultAccount='root':AdminLevel='Administrator':Fairshare=1
Account - 'arts':Description='arts: #1':Fairshare=40
Account - 'science':Fairshare=60:GrpTRES=cpu=100,gres/gpu=4
Parent - 'arts'
User - 'eve':DefaultAccount='arts':Fairshare=1
Parent - 'science'
Account - 'optics':Fairshare=3:GrpJobs=5:QOS='+long'
Parent - 'optics'
User - 'ana':DefaultAccount='optics':Coordinator='science':Fairshare=1
User - 'zoe':DefaultAccount='optics':Fairshare=1
`;
const TARGET: ImportTarget = {
  policy: {},
  projects: [],
  nodes: [
    { name: 'n01', features: [], hasSlice: true },
    { name: 'g1.uni.example', features: ['ib'], hasSlice: true },
  ],
  users: new Map([
    ['ana', 'ana.lopez'],
    ['eve', 'eve'],
  ]),
  maySetTraits: true,
};

function plan(files: string | Record<string, string>, target: Partial<ImportTarget> = {}) {
  const given = Object.entries(typeof files === 'string' ? { 'slurm.conf': files } : files);
  return planImport(readFiles(given.map(([name, text]) => ({ name, text }))).entries, {
    ...TARGET,
    ...target,
  });
}

/** Each as `FILE:LINES TEXT`. */
const listed = ({ report }: ReturnType<typeof plan>, kind: string): string[] =>
  report.omissions
    .filter((omission) => omission.kind === kind)
    .flatMap(({ settings }) => settings.map(({ file, lines, text }) => `${file}:${lines} ${text}`));

const partitionOf = (keys: string, dump?: string): Partition =>
  plan({ conf: `PartitionName=p Nodes=n01 ${keys}`, ...(dump && { dump }) }).policy.partitions![0]!;

describe("a site's files", () => {
  const site = plan({ 'slurm.conf': SLURM_CONF, dump: DUMP });

  test('give the partitions, QOS, GPU types and limits of the queue', () => {
    expect(site.policy).toEqual({
      maxQueuedJobs: 500,
      licenses: [
        { name: 'matlab', count: 5 },
        { name: 'ansys', count: 1 },
      ],
      partitions: [
        {
          name: 'short',
          isDefault: true,
          nodes: ['n01', 'n02', 'n03'],
          defaultMinutes: 30,
          maxMinutes: 1_440,
          maxNodes: 2,
          defaultMemoryPerCpuMiB: 2_000,
        },
        {
          name: 'gpu',
          nodes: ['g1.uni.example', 'g2'],
          projects: ['science'],
          allowedQos: ['normal', 'long'],
          priorityTier: 5,
          maxMinutes: 1_440,
          maxGpus: 2,
          maxRunningJobs: 4,
          defaultMemoryPerCpuMiB: 4_096,
        },
      ],
      qos: [
        { name: 'normal' },
        { name: 'long', priority: 10, projects: ['optics'], maxMinutes: 10_080, maxCpus: 64 },
        { name: 'gpu', isClosed: true, maxGpus: 2, maxRunningJobs: 4 },
      ],
      gpuTypes: [{ name: 'a100', gpus: ['g1.uni.example', 'g2'] }],
    });
  });

  test('give the tree of projects, and the traits that nodes lack', () => {
    expect(site.projects).toEqual([
      { name: 'arts', shares: 40, members: ['eve'] },
      { name: 'science', shares: 60, maxCpus: 100, maxGpus: 4, members: [], coordinators: ['ana.lopez'] },
      { name: 'optics', parent: 'science', shares: 3, maxRunningJobs: 5, members: ['ana.lopez'] },
    ]);
    expect(Object.fromEntries(site.traits)).toEqual({ n01: ['ib'], 'g1.uni.example': ['nvlink'] });
    expect(site.report).toMatchObject({ missingNodes: 'g2,n[02-03]', missingUsers: ['zoe'] });
  });

  test('have each other setting listed with its line, and no password shown', () => {
    expect(listed(site, 'policy')).toEqual([
      'dump:2 MaxTRESPerUser=mem=4096',
      'slurm.conf:6 PriorityWeightQOS=1000',
    ]);
    expect(listed(site, 'unneeded')).toEqual([
      'slurm.conf:1 ClusterName',
      'slurm.conf:2 SlurmctldHost',
      'slurm.conf:4 AccountingStoragePass',
      'slurm.conf:8 CPUs',
      'dump:1,8 Description',
    ]);
  });

  test.each<[string, (text: string) => string]>([
    ['CRLF and a byte order mark', (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`],
    ['keys in capitals', (text) => text.replace(/(?<=^|[ :])\w+(?==)/gm, (key) => key.toUpperCase())],
    ['blanks around the equals signs', (text) => text.replace(/(?<=(?:^|[ :])\w+)=/gm, ' = ')],
    ['blanks at the ends of lines', (text) => text.replaceAll('\n', ' \t\n')],
  ])('give the same with %s, under any names', (_, rewrite) => {
    const { policy, projects } = plan({ a: rewrite(DUMP), b: rewrite(SLURM_CONF) });
    expect({ policy, projects }).toEqual({ policy: site.policy, projects: site.projects });
  });

  test('change only what is new when they are imported again, and keep what was set by hand', () => {
    const [short, gpu] = site.policy.partitions!;
    const partitions = [{ ...short!, maxCpus: 8 }, gpu!, { name: 'own' }];
    const again = plan(
      { 'slurm.conf': SLURM_CONF.replace('Nodes=n[01-02]', 'Nodes=n02'), dump: DUMP },
      {
        policy: { ...site.policy, partitions },
        projects: site.projects,
        users: new Map([...TARGET.users, ['zoe', 'zoe']]),
        maySetTraits: false,
      },
    );
    expect(again.report.changes).toEqual([
      {
        kind: 'project',
        name: 'optics',
        isNew: false,
        fields: [{ name: 'members', removed: [], added: ['zoe'] }],
      },
    ]);
    expect(listed(again, 'policy')).toContain('slurm.conf:8 Features=ib');
  });
});

test('a value that replaces another is shown with it', () => {
  const policy = {
    partitions: [
      { name: 'old', isDefault: true },
      { name: 'p', maxMinutes: 5 },
    ],
  };
  expect(plan('PartitionName=p Nodes=ALL MaxTime=10 Default=yes', { policy }).report.changes).toMatchObject([
    { name: 'old', fields: [{ name: 'isDefault', removed: ['true'], added: [] }] },
    { name: 'p', fields: [{ name: 'maxMinutes', removed: ['5'], added: ['10'] }, { name: 'isDefault' }] },
  ]);
});

describe('a restriction', () => {
  test.each([
    'AllowGroups=physics',
    'AllocNodes=login2',
    'RootOnly=YES',
    'ReqResv=YES',
    'State=DOWN',
    'State=drain',
    'DenyAccounts=arts',
    'DenyQos=normal,preemptible',
    'AlowGroups=physics',
    'AllowAccounts=a b',
    'AllowAccounts=,',
    'MaxNodes=0',
    'Nodes=""',
    'Nodes=n[3-1]',
  ])('such as %s closes its partition, and is listed', (keys) => {
    const result = plan(`PartitionName=p Nodes=n01 ${keys}`);
    expect(result.policy.partitions).toMatchObject([{ isClosed: true, nodes: [expect.any(String)] }]);
    expect([...listed(result, 'access'), ...listed(result, 'approximate')]).not.toEqual([]);
  });

  test('on a DEFAULT line closes the partitions after it, unless they lift it', () => {
    const { policy } = plan(`PartitionName=a Nodes=ALL
      PartitionName=DEFAULT AllowGroups=staff Nodes=ALL
      PartitionName=b
      PartitionName=c AllowGroups=ALL`);
    expect(policy.partitions).toEqual([{ name: 'a' }, { name: 'b', isClosed: true }, { name: 'c' }]);
  });

  test('by denial becomes a list of all others, without the accounts above a denied one', () => {
    expect(partitionOf('DenyAccounts=arts', DUMP).projects).toEqual(['science']);
    expect(partitionOf('DenyAccounts=optics', DUMP).projects).toEqual(['arts']);
    expect(partitionOf('DenyQos=long,gpu', DUMP).allowedQos).toEqual(['normal', 'preemptible']);
  });

  test('of all users of an account to other partitions keeps its project out', () => {
    expect(partitionOf('', DUMP.replace("'eve'", "'eve':Partition='other'")).projects).toEqual(['science']);
  });

  test('to no jobs stops an account, and keeps a user out of it', () => {
    const { projects } = plan({
      dump: DUMP.replace("'eve'", "'eve':MaxSubmitJobs=0").replace('GrpJobs=5', 'MaxJobs=0'),
    });
    expect(projects).toMatchObject([
      { members: [] },
      {},
      { maxRunningJobs: 0 },
      { name: 'arts.eve', members: ['eve'], maxRunningJobs: 0 },
    ]);
  });

  test('of a QOS is unknown without the dump, so the QOS is left out', () => {
    const result = plan({ qos: 'Name|Priority|MaxWall\nurgent|100|00:30:00\n' });
    expect([result.policy, listed(result, 'access')]).toEqual([{}, ['qos:2 QOS=urgent']]);
  });

  test("leaves a manager's decision on an existing partition, and says so", () => {
    const partitions = [{ name: 'opened' }, { name: 'closed', isClosed: true, projects: ['x'] }];
    const result = plan(
      'PartitionName=opened Nodes=ALL AllowGroups=g\nPartitionName=closed Nodes=ALL State=UP AllowAccounts=ALL',
      { policy: { partitions } },
    );
    expect(result.policy).toEqual({ partitions });
    expect(listed(result, 'access')).toEqual([
      'slurm.conf:1 AllowGroups=g',
      'slurm.conf:1 PartitionName=opened',
      'slurm.conf:2 PartitionName=closed',
    ]);
  });
});

test("a node's commands are listed with the agent's settings that replace them", () => {
  const { report } = plan(
    'Prolog=/p\nEpilog=/e\nHealthCheckProgram=/usr/sbin/nhc\nTaskProlog=/t\nNodeName=n01',
  );
  const { settings } = report.omissions.find((omission) => JSON.stringify(omission).includes('DRVS_PROLOG'));
  expect(settings.map(({ lines }) => String(lines))).toEqual(['1', '2', '3']);
});

describe("a user's own", () => {
  test.each([
    [{ name: 'local' }, ['dump:11 Partition=p']],
    [{ name: 'local', isClosed: true }, []],
    [{ name: 'local', projects: ['science'] }, []],
  ])('partition is listed if DRVS has another that they can use: %j', (local, expected) => {
    const dump = DUMP.replace("'eve'", "'eve':Partition='p'");
    const result = plan({ conf: 'PartitionName=p Nodes=n01', dump }, { policy: { partitions: [local] } });
    expect(listed(result, 'access').filter((line) => line.includes('Partition='))).toEqual(expected);
  });

  test('default account is their first project, and is listed if another user needs the opposite order', () => {
    const dump = DUMP.replace("User - 'eve'", "User - 'ana':DefaultAccount='optics'\nUser - 'eve'");
    expect(plan({ dump }).projects.map(({ name }) => name)).toEqual(['optics', 'arts', 'science']);
    const opposed = plan({ dump: `${dump}User - 'eve':DefaultAccount='arts'` });
    expect(listed(opposed, 'policy')).toContain('dump:12,18 DefaultAccount=arts');
  });

  test('limits, shares and further QOS go to a personal project', () => {
    const own = "'ana':MaxJobs=2:GrpTRES=cpu=8:QOS='+gpu':MaxSubmitJobs=9";
    const result = plan({
      dump: DUMP.replace("'ana'", own).replace("science':Fairshare=1", "science':Fairshare=4"),
    });
    expect(result.projects.slice(2)).toMatchObject([
      { name: 'optics', members: ['ana.lopez'] },
      {
        name: 'optics.ana',
        parent: 'optics',
        members: ['ana.lopez'],
        maxRunningJobs: 2,
        maxCpus: 8,
        shares: 4,
      },
    ]);
    expect(result.policy.qos).toContainEqual(
      expect.objectContaining({ name: 'gpu', projects: ['optics.ana'] }),
    );
    expect(listed(result, 'policy')).toContain('dump:15 MaxSubmitJobs=9');
    expect(listed(result, 'access')).toEqual([]);
  });

  test('partitions and QOS are never more than in Slurm, and the same if they can have a personal project', async () => {
    const [QOS, PARTITIONS] = [
      ['normal', 'long'],
      ['a', 'b'],
    ];
    const user = fc.record({
      account: fc.constantFrom('top', 'sub'),
      qos: fc.subarray(QOS, { minLength: 1 }),
      partitions: fc.subarray(PARTITIONS),
    });
    const check = (users, hasProjectNames: boolean): void => {
      const names = users.map((_, at) => `u${at}${hasProjectNames ? '' : '@uni'}`);
      const linesOf = (parent: string): string[] =>
        users.flatMap(({ account, qos, partitions }, at) =>
          account === parent
            ? (partitions.length > 0 ? partitions : ['']).map(
                (name) => `User - '${names[at]}':QOS='${qos}':Partition='${name}'`,
              )
            : [],
        );
      const head = [
        "Cluster - 'c':QOS='normal'",
        "QOS - 'long'",
        "Account - 'top'",
        "Parent - 'top'",
        "Account - 'sub'",
      ];
      const dump = [...head, ...linesOf('top'), "Parent - 'sub'", ...linesOf('sub')].join('\n');
      const conf = 'PartitionName=a Nodes=ALL\nPartitionName=b Nodes=ALL';
      const { policy, projects } = plan(
        { conf, dump },
        { users: new Map(names.map((name) => [name, name])) },
      );
      for (const [at, { account, qos, partitions }] of users.entries()) {
        const personal = projects.find(({ name }) => name === `${account}.${names[at]}`)?.name;
        const path = [personal, account, 'top'];
        const isOpen = (name: string): boolean => {
          const terms = [...policy.partitions!, ...policy.qos!].find((each) => each.name === name);
          return !terms?.isClosed && (terms?.projects?.some((each) => path.includes(each)) ?? true);
        };
        const granted = [...QOS, ...PARTITIONS].filter(isOpen);
        const inSlurm = [...qos, ...(partitions.length > 0 ? partitions : PARTITIONS)];
        expect(inSlurm).toEqual(expect.arrayContaining(granted));
        if (personal) expect(granted).toEqual(inSlurm);
        expect(isOpen('preemptible')).toBe(isOpen('normal'));
      }
    };
    await fc.assert(fc.property(fc.array(user, { minLength: 1, maxLength: 4 }), fc.boolean(), check), {
      seed: 80,
      numRuns: 300,
    });
  });
});

test('a table of QOS gives what a dump of them gives', () => {
  const qos = `Name|Priority|GraceTime|PreemptMode|Flags|UsageFactor|MaxWall|MaxTRESPU|MaxJobsPU|
normal|0|00:00:00|cluster||1.000000||||
long|10|00:00:00|cluster|DenyOnLimit|1.000000| 7-00:00:00 |cpu=64,mem=4G||
gpu|0|00:00:00|cluster||1.000000||gres/gpu=2|4|`;
  const fromTable = plan({ conf: SLURM_CONF, dump: DUMP.replace(/^QOS.*\n/gm, ''), qos });
  expect(fromTable.policy).toEqual(plan({ conf: SLURM_CONF, dump: DUMP }).policy);
  expect(listed(fromTable, 'policy')).toEqual(['qos:3 MaxTRESPU=mem=4G', 'conf:6 PriorityWeightQOS=1000']);
});

test('a budget is imported only from a site whose usage does not decay', () => {
  const dump = DUMP.replace('GrpJobs=5', 'GrpTRESMins=cpu=6000');
  expect(plan({ dump }).projects[2]).not.toHaveProperty('cpuHours');
  expect(plan({ dump, conf: 'PriorityDecayHalfLife=0' }).projects[2]).toHaveProperty('cpuHours', 100);
});

test("the cluster's limit is not the queue's where an account has a higher one", () => {
  const result = plan({ dump: DUMP.replace('GrpJobs=5', 'MaxSubmitJobs=900') });
  expect(result.policy.maxQueuedJobs).toBeUndefined();
  expect(listed(result, 'policy')).toContain('dump:5 MaxSubmitJobs=500');
});

test('gres.conf tells the types of a node with several apart', () => {
  const { policy } = plan({
    conf: 'NodeName=r[1-2]g1 Gres=gpu:t4:2,gpu:a100:1\nNodeName=old Gres=gpu:1',
    gres: `NodeName=r[1-2]g1 Name=gpu Type=tesla_t4 File=/dev/nvidia[0-1]
      NodeName=r1g1 Name=gpu Type=a100 File=/dev/nvidia2
      NodeName=old Name=gpu Type=K80 File=/dev/nvidia0`,
  });
  expect(policy.gpuTypes).toEqual([
    { name: 't4', gpus: ['r1g1/0', 'r1g1/1', 'r2g1/0', 'r2g1/1'] },
    { name: 'a100', gpus: ['r1g1/2'] },
    { name: 'k80', gpus: ['old'] },
  ]);
});

test('an included file is read in its place, and found by the end of its path', () => {
  const { policy } = plan({
    'copy/conf.d/b.conf': 'PartitionName=b',
    'copy/conf.d/a.conf': 'PartitionName=a',
    'uni.conf': 'PartitionName=DEFAULT MaxTime=9',
    'copy/slurm.conf':
      'ClusterName=uni\nPartitionName=DEFAULT Nodes=ALL\ninclude /etc/slurm/%c.conf\nInclude "/etc/slurm/conf.d/*.conf"',
  });
  expect(policy.partitions).toEqual([
    { name: 'a', maxMinutes: 9 },
    { name: 'b', maxMinutes: 9 },
  ]);
});

test.each<[Record<string, string>, string]>([
  [{ a: '\nInclude /etc/slurm/nodes.conf' }, 'a, line 2: it includes /etc/slurm/nodes.conf'],
  [{ a: 'Include b', b: 'Include a' }, 'included more than once'],
  [{ a: 'PartitionName=p Nodes=ALL\n  AllowGroups=staff' }, 'a, line 2: AllowGroups belongs to no partition'],
  [{ a: 'PartitionName=p\nPartitionName=p' }, 'a, line 2: PartitionName p repeats line 1'],
  [{ a: 'PartitionName=p Nodes={{ nodes }}' }, 'a, line 1: this is a template'],
  [{ a: DUMP, b: DUMP }, 'b, line 5: Cluster uni repeats line 5 of a'],
  [{ a: "Cluster - 'c'\nParent - 'nosuch'" }, 'a, line 2: no line before it defines the account nosuch'],
  [{ a: "Cluster - 'c'\nParnet - 'x'" }, 'a, line 2: this is not a line of'],
  [{ a: 'Name|Priority\nlong' }, 'a, line 2: it has 1 columns'],
  [{ a: '  Name Priority\n------ --------\n  long       10' }, 'a is not a file of Slurm'],
  [{ a: SLURM_CONF, qos: '\n' }, 'qos has no content'],
  [{ a: `NodeName=n${' k=1'.repeat(100_001)}` }, 'a, line 1: the files have more than 100000 settings'],
  [{ a: '# nothing\nSlurmUser=slurm' }, 'define no node'],
  [{ a: 'NodeName=n[1-9999]\n'.repeat(30) }, 'more than 200000 names'],
  [{ a: Array.from({ length: 65 }, (_, at) => `PartitionName=p${at}`).join('\n') }, '65 partitions'],
])('bad input %# is refused with its place and cause', (files, message) => {
  expect(() => plan(files)).toThrow(message);
});

test('damaged files are refused, or give a valid policy that a second import leaves alone', async () => {
  const pieces = fc.constantFrom(
    ...'\n \\ " \' # = : , [ ] - + | 0 -1 99999999999 ALL DEFAULT __proto__ constructor \ud800 é'.split(' '),
    ' ',
    '',
  );
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(12), fc.oneof(pieces, fc.string({ maxLength: 4 }))), {
    maxLength: 4,
  });
  const damage = (text: string, all: [number, number, string][]): string =>
    all.reduce(
      (each, [at, length, piece]) =>
        each.slice(0, at % each.length) + piece + each.slice((at % each.length) + length),
      text,
    );
  await fc.assert(
    fc.property(edits, edits, (ofConf, ofDump) => {
      const files = { conf: damage(SLURM_CONF, ofConf), dump: damage(DUMP, ofDump) };
      let first: ReturnType<typeof plan>;
      try {
        first = plan(files);
      } catch (error) {
        return expect(error).toBeInstanceOf(DrvsError);
      }
      expect(QueuePolicy.parse(first.policy)).toEqual(first.policy);
      expect(plan(files, { ...first, maySetTraits: false }).report.changes).toEqual([]);
    }),
    { numRuns: 300 },
  );
});

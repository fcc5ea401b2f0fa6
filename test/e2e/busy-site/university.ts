// The busy site as a university's queue: three departments, the policy of a slurm.conf, and a mock GPU.
import { writeFileSync } from 'node:fs';
import { addPerson, folder, rest } from '../interactive/site.js';
import { drvs } from '../people/lab.js';

const FILES = {
  'slurm.conf': `ClusterName=uni
GresTypes=gpu
NodeName=DEFAULT CPUs=4 RealMemory=1152
NodeName=node1 Features=ib
NodeName=node2 Gres=gpu:a100:1
PartitionName=short Nodes=ALL Default=YES MaxTime=4:00:00
PartitionName=long Nodes=node[1-2] MaxTime=7-0
PartitionName=gpu Nodes=node2 MaxTime=1-0
PartitionName=quimica Nodes=node2 AllowAccounts=quimica PriorityTier=2
`,
  'accounts.cfg': `Cluster - 'uni'
Parent - 'root'
Account - 'fisica':Fairshare=50
Account - 'quimica':Fairshare=30
Account - 'biologia':Fairshare=20
Parent - 'fisica'
Account - 'optics'
Parent - 'optics'
User - 'ana':DefaultAccount='optics'
`,
};

/** @returns the paths of Slurm's files */
export const writeSlurmFiles = () =>
  Object.entries(FILES).map(([name, text]) => {
    writeFileSync(`${folder}/${name}`, text);
    return `${folder}/${name}`;
  });

/** dario is in quimica and eva in biologia. The others are in fisica, which owns the DRVM. */
export async function foundUniversity() {
  await drvs('drvm attach lab node2/cdi:nvidia.com/gpu=0');
  await drvs(`job import lab ${writeSlurmFiles().join(' ')} --yes`);
  await addPerson('carla');
  for (const [tenant, name] of Object.entries({ quimica: 'dario', biologia: 'eva' })) {
    await rest('POST', 'tenants', { name: tenant });
    await addPerson(name, 'ed25519', { tenant });
    await drvs(`drvm share lab department:${tenant}`);
  }
}

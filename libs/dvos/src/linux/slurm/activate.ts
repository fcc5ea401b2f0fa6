import { offers } from '../activated-environments.js';
import { JobError } from '../jobs/job-error.js';
import { type SlurmCommand, SUCCESS } from './invocation.js';

/** `drvs-activate NAME`, which `conda` and `module` run. The task counts until it ends, since its programs may outlive the shell. */
export const noteActivation: SlurmCommand = async (deps, { pid, args: [name = ''] }) => {
  if (!offers(deps.spec().linux, name))
    throw new JobError(`this DRVM has no environment ${name.slice(0, 100)}. See \`conda env list\`.`, {
      prefix: 'drvs: ',
    });
  const task = deps.table.known(pid);
  if (task.record.activated?.includes(name)) return SUCCESS;
  task.record.activated = [...(task.record.activated ?? []), name];
  deps.table.saveLater(task);
  return SUCCESS;
};

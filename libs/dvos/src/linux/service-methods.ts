/** Services and crontabs for the API. */
import { DrvsError, msg, type ServiceMethods } from '@drvs/contracts';
import { askerOf, type OptionalMethods } from '../driver/methods.js';
import { crontabOf, installCrontab } from './crontabs.js';
import { actorOf } from './jobs/commands/job-actor.js';
import { jobFilterFor } from './jobs/commands/job-visibility.js';
import type { Job } from './jobs/records/job-record.js';
import { mayReach } from './jobs/services/service-access.js';
import { type ServiceDeps, Services } from './jobs/services/services.js';
import type { SlurmDeps } from './slurm/invocation.js';

export function serviceMethods(
  deps: ServiceDeps & SlurmDeps,
): Pick<OptionalMethods['slurmJobs'], keyof typeof ServiceMethods> {
  const { table } = deps.jobs;
  const services = new Services(deps);
  const visibleTo = (request: { user: string }): Job[] => {
    const isVisible = jobFilterFor(deps, deps.people.viewerOf(askerOf(request)));
    return table.services().filter((job) => {
      const submission = table.submissionOf(job);
      return isVisible(submission) || mayReach(deps, submission, request.user);
    });
  };
  return {
    'service.add': async ({ service, user, personId }, { signal }) =>
      services.rowOf(await services.add({ user, personId }, service, signal), user),
    'service.list': (request) =>
      visibleTo(request)
        .map((job) => services.rowOf(job, request.user))
        .sort((a, b) => a.name.localeCompare(b.name)),
    async 'service.control'({ name, action, ...request }) {
      const job = table.serviceNamed(name);
      if (job === undefined || !visibleTo(request).includes(job))
        throw new DrvsError('NotFound', msg`there is no service ${name.slice(0, 64)}`, {
          hint: '`drvs service list` shows the services.',
        });
      await services.control(actorOf(request), job, action);
      return services.rowOf(job, request.user);
    },
    'service.shutDown': () => ({ left: services.shutDown() }),
    'crontab.read': ({ user }) => crontabOf(deps, user),
    async 'crontab.write'({ text, user, personId }) {
      await installCrontab(deps, { user, personId }, text);
      return crontabOf(deps, user);
    },
  };
}

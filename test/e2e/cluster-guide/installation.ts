// What the cluster guide expects to find on its machines.
import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { preparePostgres } from '../../../apps/cli/src/stack/postgres.js';
import { ROOT } from '../../support/stack.js';
import type { Machines } from './machines.js';

/** This checkout's build under another version number. */
export async function relabelledBuild(folder: string, version: string): Promise<string> {
  for (const app of ['apps/api', 'apps/node-agent']) {
    await cp(join(ROOT, app, 'dist'), join(folder, app, 'dist'), {
      recursive: true,
      filter: (path) => !path.endsWith('.map'),
    });
    const manifest = JSON.parse(await readFile(join(ROOT, app, 'package.json'), 'utf8'));
    await writeFile(join(folder, app, 'package.json'), JSON.stringify({ ...manifest, version }));
    await symlink(join(ROOT, app, 'node_modules'), join(folder, app, 'node_modules'));
  }
  for (const shared of ['apps/portal', 'apps/cli', 'libs', 'node_modules', 'prisma'])
    await symlink(join(ROOT, shared), join(folder, shared));
  return folder;
}

/** PostgreSQL and Redis on `head`, as their packages leave them: running, and knowing nothing of DRVS. */
export async function installDatabases(machines: Machines): Promise<void> {
  const { bin, env, user } = await preparePostgres();
  const folder = join(machines.folder, 'databases');
  await mkdir(folder);
  const variables = Object.entries({ ...env, LC_ALL: 'C', PGHOST: folder, PGUSER: 'postgres' })
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
  await machines.program(
    'sudo',
    `shift 2; cd /; exec setpriv --reuid ${user.uid} --regid ${user.gid} --clear-groups env ${variables} PATH=${bin}:$PATH "$@"`,
  );
  await machines.sh(`
    chown ${user.uid} ${folder}
    ssh head sudo -u postgres initdb -D ${folder}/postgres -U postgres -E UTF8 --no-sync --auth-local trust --auth-host scram-sha-256
    ssh head "sudo -u postgres pg_ctl start -D ${folder}/postgres -t 300 -l ${folder}/log -o '-k ${folder} -c synchronous_commit=off -c timezone=UTC -c max_connections=200'"
    printf 'daemonize yes\\nbind 127.0.0.1\\ndir ${folder}\\n' > ${folder}/redis.conf
    ssh head 'redis-server ${folder}/redis.conf && until redis-cli ping; do sleep 0.2; done'`);
}

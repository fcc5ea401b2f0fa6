// The playbook turns a single server with data into three, and upgrades them. The cases build on each other.
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { addPackages } from './guest.mjs';
import { type ServersSite, startServersSite } from './playbook/servers-site.js';

jest.setTimeout(20 * 60_000);

const resources = new AsyncDisposableStack();
let site: ServersSite;
const readNote = () => eventually('a login works', () => site.desk(site.ssh('cat note')), 60_000, 1_000);

describeWith(
  'mmdebstrap',
  'nspawn',
  'ansible',
  'ssh',
  'dpkg-dev',
  'conda',
)('A single server', () => {
  describeAsRoot('from the playbook', () => {
    beforeAll(async () => {
      site = await startServersSite(resources);
    });
    afterAll(() => resources.disposeAsync());

    test('gets nothing of what several need', async () => {
      const single = site.servers[1];
      await site.play(0, '', { members: [single] });
      expect(await single.sh('ls /etc /etc/drvs')).not.toMatch(/patroni|keepalived|haproxy|^servers$/m);
      await site.signIn(single.address);
      await site.createLab();
      await site.desk(`${site.ssh('echo kept >note', single.address)}
        printf '#!/bin/sh\\necho started >>starts; exec sleep 3600' | drvs job submit lab - --mem=20M`);
    });

    test('is not turned into several unless the copy of its database is asked for', async () => {
      const output = await site.play(2);
      expect(output).toContain('make a backup and run again with -e drvs_copy_database_from=head2');
      expect(output.match(/changed=\d+/g)).toEqual(Array(4).fill('changed=0'));
    });

    test('becomes three with its data, its host key and its running job, and keeps its former database', async () => {
      await site.play(0, '-e drvs_copy_database_from=head2');
      await site.untilAllServe();
      await site.signIn();
      expect(await readNote()).toBe('kept\n');
      expect(await site.desk(site.ssh('cat starts; squeue -h -o %T'))).toBe('started\nRUNNING\n');
      expect(
        await site.servers[1].sh(
          `cd /; runuser -u postgres -- psql -p 5432 drvs-server -Atc 'SELECT name FROM drvm'`,
        ),
      ).toBe('lab\n');
    });

    test('is upgraded with the other two, and never alone', async () => {
      const { 'drvs-server': file } = await addPackages({
        output: site.packages,
        only: ['drvs-server'],
        revision: '2',
      });
      rmSync(file.replace('-2_', '-1_'));
      const upgrade = '-e drvs_upgrade=true --tags packages,server --limit';
      expect(await site.play(2, `${upgrade} head1`)).toContain('this run lacks head2, head3');
      await site.play(0, `${upgrade} drvs_server`);
      for (const server of site.servers)
        expect(await server.sh('dpkg-query -W drvs-server')).toMatch(/-2\n$/);
      expect(await readNote()).toBe('kept\n');
    });

    test('leaves no PostgreSQL behind when its Patroni is killed', async () => {
      const [primary] = await site.primaries();
      const postmaster = (await primary.sh('head -1 /var/lib/postgresql/drvs/postmaster.pid')).trim();
      await primary.sh('systemctl kill --kill-whom=main --signal=KILL patroni');
      await eventually(
        'PostgreSQL ends',
        () => primary.sh(`test ! -e /proc/${postmaster} && echo gone`),
        5_000,
      );
      await site.untilAllServe();
    });

    test('restores on one server what another has backed up', async () => {
      await site.desk('drvs backup create --all');
      const [holder] = await site.holders();
      const other = site.servers.find((server) => server !== holder);
      await holder[Symbol.asyncDispose]();
      await readNote();
      await site.desk('drvs backup restore lab --as copy --cpu 0.5');
      expect(await site.desk('drvs run copy cat note </dev/null')).toBe('kept\n');

      const members = await other.sh(`cd /etc/drvs/servers
        export ETCDCTL_CACERT=authority.crt ETCDCTL_CERT=server.crt ETCDCTL_KEY=server.key ETCDCTL_ENDPOINTS=https://${other.address}:2379
        etcdctl member remove $(etcdctl member list | grep ${holder.name} | cut -d, -f1) >/dev/null; etcdctl member list`);
      expect(members.trim().split('\n')).toHaveLength(2);
    });
  });
});

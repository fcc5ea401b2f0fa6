// The playbook turns bare Debian 13 guests into a cluster. The cases build on each other. test/packages/playbook.test.ts has its checks of the inventory.
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { startServers } from '../directories/servers.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { ALLOW_FOR_EMULATION, startBareSite } from './playbook/bare-site.js';
import { DESK_ADDRESS, hosts, playbookOutput } from './playbook/desk.js';
import { soon } from './site/site.js';

jest.setTimeout(30 * 60_000);

const resources = new AsyncDisposableStack();
let site: Awaited<ReturnType<typeof startBareSite>>;

function startPlaybook(options = '', variables = {}) {
  const children = {
    drvs_server: hosts(site.head),
    drvs_pool_server: hosts(site.files),
    drvs_nodes: hosts(...site.nodes),
  };
  return site.startPlaybook(children, { drvs_pool_device: '/dev/vdb', ...variables }, options);
}

const play = (expectedCode, options?, variables?) =>
  playbookOutput(startPlaybook(options, variables), expectedCode);

const json = async (command) => JSON.parse(await site.desk(`drvs ${command} --json`));

describeWith(
  'qemu',
  'nspawn',
  'ansible',
  'ssh',
  'dpkg-dev',
  'conda',
)('Bare Debian 13 guests', () => {
  describeAsRoot('and the playbook', () => {
    beforeAll(async () => {
      site = await startBareSite(resources);
      await site.head.sh('mount --mkdir -t tmpfs -o mode=755 nas /mnt/nas');
    });
    afterAll(() => resources.disposeAsync());

    test('a run that is killed while it installs packages is finished by the next, which moves a task and runs a job', async () => {
      for (const machine of [site.files, ...site.nodes])
        expect(await machine.sh('cat /etc/debian_version; aa-enabled; firewall-cmd --state')).toMatch(
          /^13\..*\nYes\nrunning\n$/,
        );
      const first = startPlaybook();
      await soon('dpkg runs on a node', () =>
        site.nodes[0].sh('pgrep -f "dpkg.*--unpac[k]"').catch(() => false),
      );
      first.interrupt();
      await play(0, '--skip-tags verify');

      const { token } = JSON.parse(await site.head.sh('cat /var/lib/drvs-server/bootstrap.json'));
      const { fingerprint } = JSON.parse(await site.head.sh('curl -s localhost:3000/api/v1/authority'));
      await site.desk(`drvs login https://${site.head.address}:3000 --fingerprint ${fingerprint} --token ${token}
        ${ALLOW_FOR_EMULATION}`);
      const output = await play(0, '--tags verify');
      for (const task of [0, 1]) expect(output).toContain(`Job 1 has run its task ${task}.`);
      expect(await json('drvm list')).toEqual([]);
      expect(await json('backup repository show')).toMatchObject({ location: '/mnt/nas/drvs' });
      expect(await json('backup schedule')).toMatchObject({ cron: '0 3 * * *' });
    });

    test('a person of Active Directory signs in, and their job in an automounted home runs through a drain', async () => {
      const directory = await startServers(resources, { enter: site.enter, address: DESK_ADDRESS });
      await directory.setUp('active-directory.sh', DESK_ADDRESS);
      const sssd = await directory.sh('cat /etc/sssd/sssd.conf');
      const [, , uid, gid] = (await directory.sh('getent passwd agarcia@ad.example.org')).split(':');
      await site.files.sh(`install -d -m 755 /srv/homes; install -d -m 700 -o ${uid} -g ${gid} /srv/homes/agarcia; seq 1000 >/srv/homes/agarcia/input
        echo '/srv/homes 10.0.2.0/24(rw,sync,no_subtree_check,root_squash)' >>/etc/exports; exportfs -r`);
      await Promise.all(
        site.nodes.map((node) =>
          node.sh(`mkdir /tls; echo '${directory.caCertificate}' >/tls/ca; echo '${sssd}' | install -m 600 /dev/stdin /etc/sssd/sssd.conf
            echo '/home/ad /etc/auto.ad --timeout=20' >/etc/auto.master.d/ad.autofs
            echo '* -fstype=nfs4,rw ${site.files.address}:/srv/homes/&' >/etc/auto.ad; systemctl enable --now sssd autofs`),
        ),
      );
      const base = 'dc=ad,dc=example,dc=org';
      const setting = {
        url: `ldaps://${DESK_ADDRESS}`,
        caCertificate: directory.caCertificate,
        bindDn: 'drvs@ad.example.org',
        bindPassword: 'Secret-drvs-1',
        peopleBase: base,
        groupsBase: base,
        nameAttribute: 'sAMAccountName',
        accountDomain: 'ad.example.org',
        givesSiteAccounts: true,
        groups: [{ group: 'Physics', role: 'member', tenant: 'physics' }],
      };
      const { fingerprint } = await json('authority');
      const asAna = 'export DRVS_CONFIG=~/ana.json';
      await site.desk(`drvs setting set signIn.directory '${JSON.stringify(setting)}'
        for node in node1 node2; do drvs node inventory $node set cpu.ratio=2; done
        drvs drvm create lab --tenant physics --accounts site --nodes 2 --cpu 1 --memory 1200Mi --disk 2Gi
        ${asAna}; echo Secret-AGarcia-1 | drvs login https://${site.head.address}:3000 --fingerprint ${fingerprint} --user AGarcia --password-stdin
        drvs job submit lab - <<'END'
#!/bin/bash
#SBATCH --mem=100
cd /home/ad/agarcia; exec 3<input 4>result; echo started >>starts; id -un
until ls | grep -q go$; do sleep 2; done
awk '{ sum += $1 } END { print sum }' <&3 >&4
END`);
      const outputOf = () => site.desk(`${asAna}; drvs job output lab 1`).catch(() => '');
      expect(await soon('the job runs', outputOf)).toBe('agarcia@ad.example.org\n');

      const nodesOfTasks = async () => new Set((await json('ps lab')).map(({ node }) => node));
      const [source] = await nodesOfTasks();
      const target = site.nodes.find(({ name }) => name !== source);
      await soon('the home is not mounted on the target', () =>
        target.sh('! grep " /home/ad/agarcia " /proc/mounts && echo absent').catch(() => false),
      );
      await site.desk(`drvs node drain ${source}`);
      expect(await nodesOfTasks()).toEqual(new Set([target.name]));
      await site.files.sh('touch /srv/homes/agarcia/go');
      await soon('the job ends', async () => (await json('job show lab 1')).endedAt);
      expect(await json('job show lab 1')).toMatchObject({ exitCode: 0 });
      expect(await site.files.sh('cd /srv/homes/agarcia; cat starts result; stat -c %u result')).toBe(
        `started\n500500\n${uid}\n`,
      );
      await site.desk(`drvs drvm delete --yes lab; drvs node restore ${source}`);
    });

    test('a second run changes nothing', async () => {
      expect((await play(0)).match(/changed=\d+/g)).toEqual(Array(4).fill('changed=0'));
    });

    test("a DRVM's quota holds over NFS, and a backup is restored within it", async () => {
      await site.desk(
        'drvs drvm create small --tenant physics --nodes 1 --cpu 1 --memory 512Mi --disk 1Gi --accounts shared',
      );
      expect(await site.desk('drvs drvm show small')).toContain('directory quota (1 GiB)');
      const run = (script) => site.desk(`drvs run small sh -c '${script}'`);
      expect(await run('fallocate -l 2G large 2>&1; rm -f large')).toMatch(/No space left|quota exceeded/);
      await run('echo kept >note; ln -s note link');
      await site.desk('drvs backup create small; drvs backup restore small --yes');
      expect(await run('cat link')).toBe('kept\n');
      await site.desk('drvs drvm delete --yes small');
    });

    test('a wrong password, a closed port and a squashed root are reported with their remedies', async () => {
      expect(await play(2, '--limit node2', { ansible_become_password: 'wrong' })).toMatch(
        /cannot run programs as root on node2: Incorrect sudo password. Correct its .*ansible_become_password/,
      );
      await site.head.sh('apt-get install -qq --no-install-recommends nftables');
      await site.head.sh(
        `nft 'add table inet closed; add chain inet closed input { type filter hook input priority 0; }; add rule inet closed input tcp dport 3003 drop'`,
      );
      await site.files.sh(
        `exportfs -o rw,root_squash,no_subtree_check ${site.nodes[0].address}:/srv/drvs-pool`,
      );
      const output = await play(2, '--limit drvs_nodes --tags pool,join');
      expect(output).toMatch(/root of node1 cannot write to \/mnt\/pool .* with rw and no_root_squash/);
      expect(output).toMatch(/node2 cannot connect to TCP port 3003 of 10.0.2.19 \(no response\). Open it/);
      await site.head.sh('nft delete table inet closed');
      await site.files.sh('exportfs -r');
    });

    test('a disk with other data is left alone', async () => {
      expect(await play(2, '--limit files --tags pool', { drvs_pool_device: '/dev/vda' })).toContain(
        '/dev/vda of files is not empty (ext4), and was left alone',
      );
    });

    test('the cluster works after a reboot of all machines', async () => {
      await Promise.all([site.head, site.files, ...site.nodes].map((machine) => machine.reboot()));
      const since = Date.now();
      await soon('the nodes report', async () =>
        (await json('node list').catch(() => [{}])).every(({ lastSeenAt }) => Date.parse(lastSeenAt) > since),
      );
      expect(await play(0, '--tags verify')).toContain('has run its task 1.');
    });
  });
});

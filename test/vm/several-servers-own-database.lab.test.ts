// The playbook builds a site with two servers on a PostgreSQL of the site. The cases build on each other.
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { startPeople } from './playbook/people.js';
import { type ServersSite, startServersSite } from './playbook/servers-site.js';

jest.setTimeout(20 * 60_000);

const resources = new AsyncDisposableStack();
let site: ServersSite;
let people: Awaited<ReturnType<typeof startPeople>>;

async function expectServedAgain(fault: string, sinceMs: number) {
  const seconds = await people.untilServed(sinceMs);
  process.stderr.write(`${fault}: ${JSON.stringify(seconds)}\n`);
  expect(Math.max(...Object.values(seconds))).toBeLessThan(60);
}

function play(expectedCode: number, options: string, variables = {}) {
  const [first, second, database] = site.servers;
  const drvs_server_settings = { DATABASE_URL: `postgresql://drvs:secret@${database.address}/drvs` };
  return site.play(expectedCode, options, { members: [first, second], drvs_server_settings, ...variables });
}

describeWith(
  'mmdebstrap',
  'nspawn',
  'ansible',
  'ssh',
  'dpkg-dev',
  'conda',
)('Two servers', () => {
  describeAsRoot("on the site's PostgreSQL", () => {
    beforeAll(async () => {
      site = await startServersSite(resources);
      await site.servers[2].sh(`apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends postgresql
        echo 'host drvs drvs 10.0.2.0/24 scram-sha-256' >>/etc/postgresql/17/main/pg_hba.conf
        pg_conftool set listen_addresses '*'; systemctl restart postgresql; firewall-cmd --add-service=postgresql; cd /
        runuser -u postgres -- psql -c "CREATE ROLE drvs LOGIN PASSWORD 'secret'; CREATE ROLE drvs_app; GRANT drvs_app TO drvs" \
          -c 'CREATE DATABASE drvs OWNER drvs'`);
    });
    afterAll(() => resources.disposeAsync());

    test('are refused a virtual address outside their subnet, and one that another machine has', async () => {
      expect(await play(2, '', { drvs_virtual_address: '10.0.3.100' })).toContain(
        'whose subnet contains 10.0.3.100',
      );
      expect(await play(2, '', { drvs_virtual_address: site.servers[2].address })).toContain(
        '10.0.2.13 is in use',
      );
    });

    test('are refused a backup folder that they do not share', async () => {
      for (const server of site.servers) await server.sh('mount --mkdir -t tmpfs own /mnt/own');
      expect(await play(2, '', { drvs_backup_repository: '/mnt/own/drvs' })).toContain(
        'head2 cannot write to the same /mnt/own/drvs as the other servers',
      );
    });

    test('serve again within a minute when the one with the address loses its API', async () => {
      await play(0, '--tags backups');
      expect(await site.servers[0].sh('ls /etc')).not.toMatch(/patroni|haproxy/);
      const password = await site.signIn();
      await site.createLab();
      people = resources.use(await startPeople(site, password));
      await people.untilServed(Date.now());

      const [holder] = await site.holders();
      await holder.sh('systemctl stop drvs-server');
      await expectServedAgain('its API stops', Date.now());
      await holder.sh('systemctl start drvs-server');
      await eventually('it is ready again', () => holder.sh('curl -sf localhost:3000/readyz'), 60_000, 1_000);
    });

    test('serve again within a minute when it is cut off in the middle of a transaction', async () => {
      // A change of that server waits for this lock, and gets it only after the cut.
      const [holder] = await site.holders();
      const sql = (text: string) =>
        site.servers[2].sh(`cd /; runuser -u postgres -- psql drvs -Atc "${text}"`);
      const locked = sql('BEGIN; LOCK TABLE tenant IN EXCLUSIVE MODE; SELECT pg_sleep(4); COMMIT');
      await sql('SELECT pg_sleep(2)');
      await site.network.ip(`link set vb-${holder.name} nomaster`);
      const lostAtMs = Date.now();
      await locked;
      const abandoned = `SELECT count(*) FROM pg_stat_activity WHERE client_addr = '${holder.address}' AND state = 'idle in transaction'`;
      expect(Number(await sql(abandoned))).toBeGreaterThan(0);

      await expectServedAgain('it is cut off', lostAtMs);
      await eventually(
        'its transactions are rolled back',
        async () => (await sql(abandoned)) === '0\n',
        30_000,
        1_000,
      );
    });
  });
});

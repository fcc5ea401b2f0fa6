// The playbook builds a site with three servers, which are lost in turn while people work. The cases build on each other.
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import type { Container } from './playbook/container.js';
import { startPeople } from './playbook/people.js';
import { PATRONICTL, type ServersSite, startServersSite } from './playbook/servers-site.js';

jest.setTimeout(20 * 60_000);

const SERVED_WITHIN_SECONDS = 60;
const MAX_RATIO_TO_PATRONI = 1.5;

const resources = new AsyncDisposableStack();
let site: ServersSite;
let people: Awaited<ReturnType<typeof startPeople>>;

const names = (servers: Container[]) => servers.map(({ name }) => name);

/** Each fault returns its repair. */
const FAULTS = {
  // The link stays up, so nothing tells either side.
  async 'is cut off'({ name }: Container) {
    await site.network.ip(`link set vb-${name} nomaster`);
    return () => site.network.ip(`link set vb-${name} master lan`);
  },
  async 'reaches people and nodes, but no other server'(server: Container) {
    const pairs = site.servers.flatMap((other) =>
      other === server
        ? []
        : [
            [server, other],
            [other, server],
          ],
    );
    const onBothSides = (command: string) =>
      Promise.all(pairs.map(([from, to]) => from.sh(`ip neighbour ${command} ${to.address} dev host0`)));
    // No machine has that hardware address.
    await onBothSides('replace lladdr 02:00:00:00:00:01 nud permanent to');
    return () => onBothSides('delete');
  },
  async 'loses power'(server: Container) {
    await server.crash();
    return () => server.reboot();
  },
};

async function arrange(primary: Container, holder: Container) {
  if ((await site.primaries())[0] !== primary)
    await primary.sh(`${PATRONICTL} switchover --candidate ${primary.name} --force`);
  if ((await site.holders())[0] !== holder) {
    const others = site.servers.filter((server) => server !== holder);
    await Promise.all(others.map((server) => server.sh('systemctl stop keepalived')));
    await eventually('the address moves', async () => (await site.holders())[0] === holder, 60_000, 1_000);
    await Promise.all(others.map((server) => server.sh('systemctl start keepalived')));
  }
  await site.untilAllServe();
  await people.untilServed(Date.now());
  expect([names(await site.primaries()), names(await site.holders())]).toEqual([
    [primary.name],
    [holder.name],
  ]);
}

/** @returns the seconds from a time until the server's PostgreSQL first logged a message */
async function secondsUntilLogged(server: Container, sinceMs: number, message: string) {
  const lines = await server.sh(
    `journalctl --quiet --unit patroni --since @${sinceMs / 1000} --output short-unix --grep '${message}'`,
  );
  return Number.parseFloat(lines) - sinceMs / 1000;
}

async function expectNothingLost() {
  const changes = people.acknowledged('change');
  const quotas = new Map((await site.json('tenant list')).map(({ name, quota }) => [name, quota.memoryMiB]));
  expect(changes.filter((nth) => quotas.get(`t${nth}`) !== nth)).toEqual([]);

  const uploads = people.acknowledged('upload').map((nth) => `upload-${nth}`);
  const [digest] = (await site.desk('sha256sum data')).split(' ');
  expect(await site.desk(site.ssh(`sha256sum ${uploads.join(' ')}`))).toBe(
    uploads.map((name) => `${digest}  ${name}\n`).join(''),
  );

  const submitted = people.acknowledged('submission');
  const ran = await eventually('all acknowledged jobs have run', async () => {
    const numbers = (await site.desk(site.ssh('cat ran'))).trim().split('\n').map(Number);
    return submitted.every((nth) => numbers.includes(nth)) && numbers;
  });
  expect(new Set(ran).size).toBe(ran.length);
}

describeWith(
  'mmdebstrap',
  'nspawn',
  'ansible',
  'ssh',
  'dpkg-dev',
  'conda',
)('Three servers', () => {
  describeAsRoot('from the playbook', () => {
    beforeAll(async () => {
      site = await startServersSite(resources);
    });
    afterAll(() => resources.disposeAsync());

    test('have one primary database and two synchronous replicas behind firewalld', async () => {
      await site.play(0);
      await site.untilAllServe();
      expect(await site.servers[0].sh('firewall-cmd --state; pg_lsclusters --no-header')).toBe('running\n');
      const password = await site.signIn();
      await site.createLab();
      people = resources.use(await startPeople(site, password));
    });

    test.each([
      ['the primary with the address', 'is cut off', { lost: 0, primary: 0, holder: 0 }],
      ['a replica with the address', 'is cut off', { lost: 1, primary: 2, holder: 1 }],
      ['the primary without the address', 'is cut off', { lost: 2, primary: 2, holder: 0 }],
      [
        'the primary with the address',
        'reaches people and nodes, but no other server',
        { lost: 0, primary: 0, holder: 0 },
      ],
      ['the primary with the address', 'loses power', { lost: 1, primary: 1, holder: 1 }],
    ])('serve again, and keep all that was acknowledged, when %s %s', async (who, fault, roles) => {
      const [lost, primary, holder] = [roles.lost, roles.primary, roles.holder].map(
        (nth) => site.servers[nth],
      );
      await arrange(primary, holder);

      const repair = await FAULTS[fault](lost);
      const lostAtMs = Date.now();
      const seconds = await people.untilServed(lostAtMs);
      const primaries = await site.primaries();
      const holders = await site.holders();
      const failover =
        lost === primary
          ? await secondsUntilLogged(primaries[0], lostAtMs, 'ready to accept connections')
          : undefined;
      await repair();
      process.stderr.write(`${who} ${fault}: ${JSON.stringify({ failover, ...seconds })}\n`);

      expect(primaries).toHaveLength(1);
      expect(names(primaries)).not.toContain(lost.name);
      expect(holders.filter((server) => server !== lost)).toHaveLength(1);
      expect(Math.max(...Object.values(seconds))).toBeLessThan(SERVED_WITHIN_SECONDS);
      if (failover !== undefined) {
        expect(Math.max(seconds.login, seconds.change) / failover).toBeLessThanOrEqual(MAX_RATIO_TO_PATRONI);
        if (fault !== 'loses power') {
          expect(await secondsUntilLogged(lost, lostAtMs, 'received .* shutdown request')).toBeLessThan(
            failover,
          );
          expect(names(holders)).not.toContain(lost.name);
        }
      }
      await site.untilAllServe();
      await expectNothingLost();
    });

    test('take a reinstalled machine in place of the first, but not without the others', async () => {
      await people[Symbol.asyncDispose]();
      const [first] = site.servers;
      const { token } = JSON.parse(await first.sh('cat /etc/drvs/playbook.json'));
      await first.reinstall();
      await eventually('its alert is pending', () => site.desk('drvs alert list | grep server/head1'));
      expect(await site.play(2, '--limit head1')).toContain('this run lacks head2, head3');
      await site.play(0, '--tags packages,firewall,server,backups', { drvs_token: token });
      await site.untilAllServe();
      await first.sh(`${PATRONICTL} switchover --candidate head1 --force`);
      await site.untilAllServe();
      expect(names(await site.primaries())).toEqual(['head1']);
      await expectNothingLost();

      const again = await site.play(0, '', { drvs_token: token });
      expect(again.match(/changed=\d+/g)).toEqual(Array(4).fill('changed=0'));
    });
  });
});

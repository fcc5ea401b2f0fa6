import { DrvsError, msg, textFields } from '@drvs/contracts';
import { adviceFor } from '@drvs/policy';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { notifications, notificationsStore } from '@mantine/notifications';
import { act } from '@testing-library/react/pure.js';
import { PasswordForm } from '../../apps/portal/src/app/(portal)/account/password-form.js';
import AuditLog from '../../apps/portal/src/app/(portal)/activity/audit-log.js';
import { RulesPanel } from '../../apps/portal/src/app/(portal)/alerts/rules/rules-panel.js';
import { WebhooksPanel } from '../../apps/portal/src/app/(portal)/alerts/rules/webhooks-panel.js';
import DepartmentHome from '../../apps/portal/src/app/(portal)/department-home.js';
import { DepartmentsScreen } from '../../apps/portal/src/app/(portal)/departments/departments-screen.js';
import { SnapshotsPanel } from '../../apps/portal/src/app/(portal)/drvms/[name]/backups/snapshots-panel.js';
import { DrvmScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/drvm-screen.js';
import { EnergyScreen } from '../../apps/portal/src/app/(portal)/energy/energy-screen.js';
import SchedulesPanel from '../../apps/portal/src/app/(portal)/plans/schedules-panel.js';
import { SettingsScreen } from '../../apps/portal/src/app/(portal)/settings/settings-screen.js';
import { SoftwareScreen } from '../../apps/portal/src/app/(portal)/software/software-screen.js';
import { Refusal } from '../../apps/portal/src/parts/refusal.js';
import { Rejected } from '../../apps/portal/src/parts/rejected.js';
import { SubjectLink } from '../../apps/portal/src/parts/subject-link.js';
import { PENDING } from './support/fixture-api.js';
import { aDepartment, aDrvm, aSite, ofDrvmScreen, pageOf } from './support/fixtures.js';
import { fill, openMenu, screen, show, user, waitFor, within } from './support/show.js';

const press = async (name) => user.click(await screen.findByRole('button', { name }));
const shownText = () => screen.getByTestId('signed-in').textContent;
const expectNotice = (notice) =>
  waitFor(() => expect(notificationsStore.getState().notifications).toMatchObject([notice]));

// Test files in one worker share the notices.
beforeEach(() => notifications.clean());
afterEach(() => void jest.restoreAllMocks());

describe('the notice after an action', () => {
  it.each([
    ['refused', { color: 'red', title: 'night did not run', message: 'why' }],
    ['nothing-to-do', { color: 'teal', title: 'night had nothing to do' }],
    ['started', { color: 'teal', title: 'Ran night' }],
  ])('follows the outcome %s of a schedule', async (lastOutcome, notice) => {
    const times = { cron: '0 2 * * *', timeZone: 'UTC', nextRuns: [] };
    const night = { id: 'night', name: 'night', kind: 'balance', enabled: true, lastDetail: '', ...times };
    await show(<SchedulesPanel nodes={[]} />, {
      api: { schedules: pageOf([night]), runSchedule: { ...night, lastOutcome, lastDetail: 'why' } },
    });
    await openMenu();
    await user.click(await screen.findByText('Run now'));
    await expectNotice(notice);
  });

  it('is red after a failed test of a webhook, which does not claim deliveries', async () => {
    const webhook = { id: 'w', url: 'https://example.org', events: [], enabled: true, dead: 0, pending: 0 };
    await show(<WebhooksPanel webhooks={[webhook]} mayChange onChanged={() => {}} />, {
      api: { testWebhook: { delivered: false, error: 'status 500', milliseconds: 3 } },
    });
    screen.getByText('no events delivered yet');
    await openMenu();
    await user.click(await screen.findByText('Send test event'));
    await expectNotice({ color: 'red', message: 'status 500' });
  });
});

describe('a setting', () => {
  async function edit(key, value) {
    const settings = [{ key, value: JSON.stringify(value), isDefault: true, about: 'A setting' }];
    const api = await show(<SettingsScreen />, { api: { settings, setSetting: PENDING } });
    await press(/^Edit/);
    await screen.findByRole('button', { name: 'Save' });
    return async () => {
      await press('Save');
      return api.callsOf('setSetting').map((call) => JSON.parse(call.value));
    };
  }

  it('that is a list takes one item per line', async () => {
    const save = await edit('environments.channels', ['bioconda']);
    await fill(screen.getByLabelText('Value'), 'bioconda\n nvidia \n');
    expect(await save()).toEqual([['bioconda', 'nvidia']]);
  });

  it('is not saved while its JSON is invalid', async () => {
    const save = await edit('unknown.shape', { a: 1 });
    await fill(screen.getByLabelText('Value'), '{"a":');
    expect(await save()).toEqual([]);
    screen.getByText('Invalid JSON');
    await fill(screen.getByLabelText('Value'), '{"a":2}');
    expect(await save()).toEqual([{ a: 2 }]);
  });

  it('of the mail server has a switch for implicit TLS', async () => {
    const save = await edit('mail.smtp', { host: 'smtp.example.org', port: 587, from: 'drvs@example.org' });
    await user.click(screen.getByLabelText(/^Implicit TLS/));
    expect(await save()).toMatchObject([{ secure: true, port: 465 }]);
  });
});

it('the rules of alerts say that no mail server is configured', async () => {
  const condition = { metric: 'drvm.disk', comparison: 'above', threshold: 95, clearThreshold: 90 };
  const rule = { id: 'r', name: 'disk', forSeconds: 0, severity: 'warning', enabled: true, isDefault: true };
  const alertRules = pageOf([{ ...rule, ...condition, mailTo: ['ops@example.org'], webhooks: [] }]);
  await show(<RulesPanel webhooks={[]} mayChange />, {
    api: { alertRules, site: aSite({ sendsMail: false }) },
  });
  await screen.findByText(/no mail server is configured/);
  screen.getByText('DRVM disk usage (%): above 95');
});

it('Energy shows a department its share, and nothing about nodes or savings', async () => {
  const span = { kWh: 2, allOnKWh: 2, savedKWh: 0, measured: 0 };
  const now = { watts: 0, nodesOn: 0, nodesOff: 0 };
  const lists = { nodes: [], tenants: [], drvms: [] };
  const energy = { unallocatedKWh: 0, gramsCO2PerKWh: 500, now, today: span, month: span, ...lists };
  await show(<EnergyScreen />, { role: 'tenant-admin', api: { energy } });
  await screen.findAllByText('1 kg of CO₂');
  expect(shownText()).not.toMatch(/nodes on|saved|measured/i);
});

describe('the quota of a department', () => {
  it('follows a grant, and its dialog outlasts the end of the session', async () => {
    const polls = jest.spyOn(globalThis, 'setInterval');
    const poll = () =>
      act(async () => {
        for (const [refresh, everyMs] of polls.mock.calls) if (everyMs === 5_000) refresh();
      });
    let cpu = 1;
    const tenants = () => {
      if (cpu === 0) throw new DrvsError('NotAuthenticated', 'sign in');
      return pageOf([aDepartment({ quota: { cpu }, used: { cpu: 2, memoryMiB: 0, diskGiB: 0 } })]);
    };
    await show(<DepartmentsScreen />, {
      role: 'tenant-admin',
      api: { tenants, users: pageOf([]), quotaRequests: pageOf([]) },
    });
    await screen.findByText(/^Above the quota/);
    cpu = 4;
    await poll();
    await screen.findByText(/\/ 4 vCPU/);
    expect(screen.queryByText(/^Above the quota/)).toBeNull();

    await press('Request more quota');
    await fill(await screen.findByLabelText(/^Reason/), 'Two more courses');
    cpu = 0;
    await poll();
    await screen.findByText('NotAuthenticated');
    expect(screen.getByLabelText(/^Reason/).value).toBe('Two more courses');
  });

  it('is not called unlimited while it loads', async () => {
    await show(<DepartmentHome used={{ cpu: 0, memoryMiB: 0, diskGiB: 0 }} />, {
      role: 'member',
      api: { tenants: PENDING, drvms: PENDING, alerts: PENDING },
    });
    expect(shownText()).toContain('Memory');
    expect(shownText()).not.toContain('no limit');
  });
});

it('the audit log is searched by the API, and shows only what it found', async () => {
  const entry = (id, actor) => ({
    id,
    actor,
    at: '2027-01-08T12:00:00Z',
    action: 'a',
    object: 'o',
    details: '{}',
  });
  const audit = ({ search }) =>
    pageOf([search === 'beto' ? entry('1', 'user/beto') : entry('900', 'user/ana')]);
  await show(<AuditLog />, { api: { audit } });
  await screen.findByText('user/ana');
  await fill(screen.getByLabelText('Filter'), 'beto');
  await screen.findByText('user/beto');
  expect(screen.queryByText('user/ana')).toBeNull();
});

describe('a DRVM', () => {
  it('asks for no guests while it is being created', async () => {
    const drvm = aDrvm({ dvos: 'vm', state: 'creating', guests: 1 });
    const api = await show(<DrvmScreen name="aula" id={null} />, {
      api: { ...ofDrvmScreen(drvm), guests: [] },
    });
    await screen.findByRole('button', { name: /export/i });
    expect(api.callsOf('guests')).toEqual([]);
  });

  it('gets one snapshot from a double click', async () => {
    const api = await show(<SnapshotsPanel drvm="aula" isUp />, {
      api: { snapshots: [{ name: 'monday' }], createSnapshot: PENDING },
    });
    await user.dblClick(screen.getByRole('button', { name: 'Take a snapshot' }));
    await openMenu();
    await user.click(await screen.findByText('Roll back'));
    await screen.findByText(/Guests restart/);
    expect(api.callsOf('createSnapshot')).toHaveLength(1);
  });
});

describe('a form keeps what it does not mention:', () => {
  it('a new environment replaces none', async () => {
    const api = await show(<SoftwareScreen />, {
      role: 'tenant-admin',
      api: { environments: pageOf([]), buildEnvironment: PENDING },
    });
    await press('Create an environment');
    const dialog = within(await screen.findByRole('dialog'));
    await fill(dialog.getByLabelText(/^Name/), 'stats');
    await fill(dialog.getByLabelText(/^Packages/), 'numpy');
    await user.click(dialog.getByRole('button', { name: /^Build/ }));
    await waitFor(() =>
      expect(api.callsOf('buildEnvironment')).toMatchObject([{ input: { replace: false } }]),
    );
  });

  it('a new password deletes no SSH keys', async () => {
    const api = await show(<PasswordForm />, { api: { changeUser: PENDING } });
    for (const field of document.querySelectorAll('[type=password]')) await fill(field, 'three long words');
    await press('Change password');
    await waitFor(() =>
      expect(api.callsOf('changeUser')).toMatchObject([{ input: { removeSshKeys: false } }]),
    );
  });
});

describe("the API's texts", () => {
  it.each([
    ['en', 'NodeNotEmpty', {}, /n1 .*On its page, Drain shows/],
    ['es', 'NodeNotEmpty', {}, /En su página, Vaciar muestra/],
    ['en', 'StateConflict', { reason: 'owns-drvms' }, /n1 .*Owner and sharing/],
  ])("name the portal's controls in %s for %s", async (locale, code, details, remedy) => {
    await show(<Refusal error={{ code, message: 'n1 has more', hint: 'Run `drvs x`.', details }} />, {
      locale,
    });
    expect(shownText()).toMatch(remedy);
    expect(shownText()).not.toContain('drvs');
  });

  it("have their times in the reader's form, and their paths as they are", async () => {
    const at = '2027-01-08T12:00:00.000Z';
    await show(<Refusal error={{ code: 'StateConflict', message: `/logs/${at} is kept until ${at}.` }} />);
    expect(shownText()).toMatch(/^\/logs\/2027-01-08T12:00:00.000Z is kept until Jan 8, 2027, 12:00\sPM\.$/);
  });

  it.each([
    ['en', 'too little free capacity on 2 nodes – free that much on one node, power on a node, or add one'],
    ['es', 'falta de lugar en 2 nodos – '],
  ])('give the reason of a drain in %s, with advice and no command', async (locale, text) => {
    const reason = textFields('reason', msg`${'too little free capacity'} on ${2} node${'s'}`);
    const rejection = { what: 'lab@n1', rule: 'no-room', advice: adviceFor('no-room'), ...reason };
    await show(<Rejected title="1" of={[rejection]} />, { locale });
    await waitFor(() => expect(shownText()).toContain(text));
    expect(shownText()).not.toContain('drvs');
  });

  it('call a tenant a department', async () => {
    await show(<SubjectLink subject="tenant/quimica" />);
    expect(shownText()).toBe('Department quimica');
  });
});

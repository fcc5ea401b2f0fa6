import '../../apps/portal/src/instrumentation-client.js';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Textarea } from '@mantine/core';
import { act } from '@testing-library/react/pure.js';
import { RouterContext } from 'next/dist/shared/lib/router-context.shared-runtime.js';
import { NewCourseScreen } from '../../apps/portal/src/app/(portal)/courses/new/new-course-screen.js';
import DepartmentDialog from '../../apps/portal/src/app/(portal)/departments/department-dialog.js';
import { RoleDialog } from '../../apps/portal/src/app/(portal)/departments/role-dialog.js';
import { DrvmScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/drvm-screen.js';
import NameDialog from '../../apps/portal/src/app/(portal)/drvms/[name]/files/name-dialog.js';
import GuestsPanel from '../../apps/portal/src/app/(portal)/drvms/[name]/guests-panel.js';
import SharingDialog from '../../apps/portal/src/app/(portal)/drvms/[name]/sharing-dialog.js';
import { NewDrvmScreen } from '../../apps/portal/src/app/(portal)/drvms/new/new-drvm-screen.js';
import { FormDialog } from '../../apps/portal/src/parts/form-dialog.js';
import Link from '../../apps/portal/src/parts/link.js';
import { OperationActions } from '../../apps/portal/src/parts/operation-actions.js';
import { Shortcuts } from '../../apps/portal/src/shell/shortcuts.js';
import { PENDING } from './support/fixture-api.js';
import { aDepartment, aDrvm, aProcess, ofDrvmScreen } from './support/fixtures.js';
import { fill, openMenu, screen, show, user, waitFor, within } from './support/show.js';

const ends = { onClose() {}, onDone() {} };
const press = async (name: string | RegExp) => user.click(await screen.findByRole('button', { name }));
const pressInDialog = async (name: string | RegExp) =>
  user.click(await within(await screen.findByRole('dialog')).findByRole('button', { name }));

afterEach(() => void jest.restoreAllMocks());

describe('a form', () => {
  it('sends only the amount of a quota that was edited', async () => {
    const department = aDepartment({ quota: { cpu: 4, memoryMiB: 2048, diskGiB: 10 } });
    const api = await show(<DepartmentDialog department={department} {...ends} />, {
      api: { setQuota: PENDING },
    });
    await fill(await screen.findByLabelText(/^Disk/), '20');
    await press(/quota/i);
    await waitFor(() =>
      expect(api.callsOf('setQuota')).toEqual([{ tenant: 'quimica', quota: { diskGiB: 20 } }]),
    );
  });

  it('does not send an unchanged role, which would revoke tokens and keys', async () => {
    const person = { name: 'beto', role: 'member', tenant: 'quimica' };
    const api = await show(<RoleDialog person={person} departments={['quimica']} {...ends} />, {
      api: { changeUser: PENDING },
    });
    await press(/role/i);
    await waitFor(() => expect(api.callsOf('changeUser')).toEqual([{ name: 'beto', input: {} }]));
  });
});

describe('a dialog', () => {
  async function open() {
    const onClose = jest.fn();
    await show(
      <FormDialog title="Feedback" does="Send" act={async () => ({})} onClose={onClose}>
        <Textarea label="Comment" defaultValue="Good" />
      </FormDialog>,
    );
    return { onClose, field: await screen.findByLabelText<HTMLTextAreaElement>('Comment') };
  }

  it.each([
    ['Escape', () => user.keyboard('{Escape}')],
    ['a click outside', () => user.click(document.querySelector('.mantine-Modal-overlay')!)],
    ['its cross', () => press('Close')],
    ['Back', () => act(() => dispatchEvent(new Event('popstate')))],
  ])('keeps typed text after %s until it is discarded', async (_, leave) => {
    const { onClose, field } = await open();
    await fill(field, 'Good work');
    await leave();
    await press('Keep editing');
    expect([field.value, onClose.mock.calls.length]).toEqual(['Good work', 0]);
    await leave();
    await press('Discard');
    await waitFor(() => expect(onClose).toHaveBeenCalledTimes(1));
  });

  it('closes at once if its text is as it was', async () => {
    const { onClose, field } = await open();
    await fill(field, 'Good');
    await user.keyboard('{Escape}');
    expect(onClose).toHaveBeenCalledTimes(1);
  });
});

describe.each([
  ['the page of a new course', NewCourseScreen],
  ['the page of a new DRVM', NewDrvmScreen],
  [
    'a dialog',
    () => (
      <FormDialog title="Rename" does="Send" act={async () => ({})} onClose={() => {}}>
        <Textarea label="Name" />
      </FormDialog>
    ),
  ],
])('%s with typed text', (_, Screen) => {
  const ways = {
    'a link': () => user.click(screen.getByText('Elsewhere')),
    'a shortcut': () => user.type(document.body, 'gb', { skipClick: true }),
    async 'the palette'() {
      await user.keyboard('{Control>}k{/Control}');
      await user.click(await screen.findByText('Backups'));
    },
  };

  it.each(Object.keys(ways))('asks before %s leaves it', async (way) => {
    // Under Jest, next/link is that of the pages router.
    const router = { push: (href) => history.replaceState(null, '', href), pathname: '/', asPath: '/' };
    await show(
      <RouterContext value={{ ...router, prefetch: async () => {} }}>
        <Shortcuts />
        <Link href="/backups">Elsewhere</Link>
        <Screen />
      </RouterContext>,
      { api: { tenants: PENDING, templates: PENDING, drvms: PENDING, nodes: PENDING, dvosKinds: PENDING } },
    );
    const field = await screen.findByLabelText<HTMLInputElement>(/^Name/);
    await fill(field, 'thesis');
    await act(() => field.blur());
    await ways[way]();
    await screen.findByRole('button', { name: 'Keep editing' });
    expect([field.value, location.pathname]).toEqual(['thesis', '/']);
    await press('Discard');
    await waitFor(() => expect(location.pathname).toBe('/backups'));
  });
});

describe('the portal asks before', () => {
  const showDrvm = (more) =>
    show(<DrvmScreen name="aula" id={null} />, {
      api: { ...ofDrvmScreen(aDrvm(), [aProcess({ pid: 7, account: 'beto' })]), ...more },
    });

  it('it stops a DRVM, and lists its processes', async () => {
    const api = await showDrvm({ stopDrvm: PENDING });
    await openMenu();
    await user.click(await screen.findByText('Stop'));
    await screen.findByText('7 · beto · /bin/primes');
    expect(api.callsOf('stopDrvm')).toEqual([]);
    await pressInDialog('Stop');
    await waitFor(() => expect(api.callsOf('stopDrvm')).toMatchObject([{ id: 'aula-id' }]));
  });

  it('it terminates a process, and names its account', async () => {
    const api = await showDrvm({ killProcess: PENDING });
    await press('Terminate process 7');
    await screen.findByText(/This program of beto ends/);
    expect(api.callsOf('killProcess')).toEqual([]);
    await pressInDialog(/^Terminate/);
    await waitFor(() => expect(api.callsOf('killProcess')).toMatchObject([{ pid: 7 }]));
  });

  it('it resets a guest', async () => {
    const sizes = { localMemoryMiB: 0, remoteMemoryMiB: 0, pagingBytesPerSecond: 0 };
    const guests = [{ name: 'guest1', state: 'off', address: '198.18.1.1', ...sizes }];
    const api = await show(<GuestsPanel drvm="aula" mayUse />, { api: { guests, controlGuest: PENDING } });
    await press('Reset');
    await screen.findByText(/All its files are lost/);
    expect(api.callsOf('controlGuest')).toEqual([]);
    await pressInDialog('Reset');
    await waitFor(() => expect(api.callsOf('controlGuest')).toMatchObject([{ guest: 'guest1' }]));
  });

  it('it retries a drain, and previews it', async () => {
    const operation = {
      id: 'old',
      kind: 'plan.apply',
      state: 'failed',
      subject: 'node/n1',
      createdAt: '2026-03-01T12:00:00Z',
    };
    const drains = [{ node: 'n1', saveJobs: true, suspend: false }];
    const api = await show(<OperationActions operation={operation} />, {
      api: { operation: { drains }, previewDrain: PENDING, retryOperation: PENDING },
    });
    await press('Retry');
    await waitFor(() => expect(api.callsOf('previewDrain')).toMatchObject([{ saveJobs: true }]));
    expect(api.callsOf('retryOperation')).toEqual([]);
    await pressInDialog('Retry');
    await waitFor(() => expect(api.callsOf('retryOperation')).toEqual([{ id: 'old' }]));
  });

  it('it cancels an operation', async () => {
    const operation = { id: 'copy', kind: 'plan.apply', state: 'running', subject: 'node/n1' };
    const api = await show(<OperationActions operation={operation} />, { api: { cancelOperation: PENDING } });
    await press('Cancel');
    await screen.findByText(/^The operation stops/);
    expect(api.callsOf('cancelOperation')).toEqual([]);
    await pressInDialog('Cancel the operation');
    await waitFor(() => expect(api.callsOf('cancelOperation')).toEqual([{ id: 'copy' }]));
  });

  it.each([
    ['unshareDrvm', () => press('Remove beto'), 'Remove'],
    [
      'shareDrvm',
      async () => user.selectOptions(await screen.findByLabelText('Access of beto'), 'view'),
      'Allow only viewing',
    ],
  ])("%s ends a colleague's logins", async (mutation, begin, confirm) => {
    const sharing = {
      owner: 'ana',
      isPrivate: true,
      access: 'owner',
      shares: [{ grantee: 'beto', access: 'use' }],
    };
    const api = await show(<SharingDialog drvm={{ id: 'lab', name: 'lab', tenant: 'quimica' }} {...ends} />, {
      api: { sharing, groups: PENDING, [mutation]: PENDING },
    });
    await begin();
    await screen.findByText(/their logins, notebooks and services here end/);
    expect(api.callsOf(mutation)).toEqual([]);
    await press(confirm);
    await waitFor(() => expect(api.callsOf(mutation)).toMatchObject([{ grantee: 'beto' }]));
  });

  it('a rename replaces a file', async () => {
    const sent = [];
    jest.spyOn(globalThis, 'fetch').mockImplementation(async (_, { body }) => {
      sent.push(JSON.parse(body).replace);
      return sent.at(-1) ? Response.json({}) : Response.json({ code: 'AlreadyExists' }, { status: 409 });
    });
    await show(<NameDialog drvm="aula" folder="/home" path="/home/draft" {...ends} />);
    await fill(await screen.findByLabelText('Name'), 'thesis');
    await press('Rename');
    await screen.findByText('Replace thesis?');
    expect(sent).toEqual([false]);
    await press('Replace');
    await waitFor(() => expect(sent).toEqual([false, true]));
  });
});

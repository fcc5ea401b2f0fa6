import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { fireEvent } from '@testing-library/react/pure.js';
import { SubmissionsDialog } from '../../apps/portal/src/app/(portal)/courses/[course]/assignment-dialogs.js';
import AssignmentsPanel from '../../apps/portal/src/app/(portal)/courses/[course]/assignments-panel.js';
import { HandOutDialog } from '../../apps/portal/src/app/(portal)/courses/[course]/file-dialogs.js';
import HandOutsPanel from '../../apps/portal/src/app/(portal)/courses/[course]/hand-outs-panel.js';
import { MembersPanel } from '../../apps/portal/src/app/(portal)/courses/[course]/members-panel.js';
import { SyncDialog } from '../../apps/portal/src/app/(portal)/courses/[course]/people-dialogs.js';
import { CoursesScreen } from '../../apps/portal/src/app/(portal)/courses/courses-screen.js';
import SharingDialog from '../../apps/portal/src/app/(portal)/drvms/[name]/sharing-dialog.js';
import MemberHome from '../../apps/portal/src/app/(portal)/member-home.js';
import TemplateDialog from '../../apps/portal/src/app/(portal)/templates/template-dialog.js';
import { usePlaces } from '../../apps/portal/src/shell/places.js';
import { PENDING } from './support/fixture-api.js';
import { aCourse, dvosKinds, pageOf } from './support/fixtures.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const AT = '2030-01-01T00:00:00.000Z';
const button = (name) => screen.getByRole('button', { name });

afterEach(() => jest.restoreAllMocks());

it('a roster that lacks students is imported only after a choice, and its links are saved at once', async () => {
  const saved = jest.spyOn(URL, 'createObjectURL').mockReturnValue('#');
  const syncCourse = {
    rows: [{ line: 2, name: 'ana', outcome: 'new', isNewUser: true, isNewDrvm: true, role: 'member' }],
    absent: ['beto'],
    atOnce: 1,
    headers: ['username'],
    each: { cpu: 1, memoryMiB: 256, diskGiB: 1 },
    invitations: { items: [{ user: 'ana', expiresAt: AT }], csv: 'links', withheld: [] },
  };
  const api = await show(<SyncDialog course={{ id: 'c', name: 'redes' }} onClose={() => {}} />, {
    api: { syncCourse },
  });
  await user.click(await screen.findByRole('button', { name: 'Paste addresses instead' }));
  await fill(screen.getByRole('textbox'), 'ana@uni.example');
  const remove = await screen.findByRole('radio', { name: /^Remove them/ });
  expect([button('Update the roster').disabled, saved.mock.calls]).toEqual([true, []]);
  await user.click(remove);
  await user.click(button('Update the roster'));
  await waitFor(() => expect(saved).toHaveBeenCalledTimes(1));
  expect(api.callsOf('syncCourse').at(-1).input).toMatchObject({ absent: 'remove' });
});

it('a deadline moves for nobody by default, and for a marked copy only after a confirmation', async () => {
  const copy = { path: '/home/tp', at: AT, outcome: 'collected', files: 1, detail: '' };
  const feedback = { at: AT, comment: '7', files: [], attachments: [] };
  const submissions = [
    { folder: 'ana', users: ['ana'], names: ['ana'], dueAt: AT, isPending: false, copy, feedback },
  ];
  const api = await show(
    <SubmissionsDialog course="c" assignment="tp" mayTeach mayGiveFeedback onClose={() => {}} />,
    {
      api: { submissions, extendAssignment: { id: 'tp' } },
    },
  );
  await screen.findByRole('option', { name: 'ana' });
  await fill(screen.getByLabelText(/New deadline/), '2031-01-01T10:00');
  expect(button('Move deadline').disabled).toBe(true);
  await user.selectOptions(screen.getByLabelText(/For/), 'ana');
  await user.click(button('Move deadline'));
  await screen.findByText(/a new copy replaces it/);
  expect(api.callsOf('extendAssignment')).toEqual([]);
  await user.click(button('Move deadline'));
  await waitFor(() => expect(api.callsOf('extendAssignment')).toMatchObject([{ input: { user: 'ana' } }]));
});

it('a folder that is handed out to a folder of its own name is not nested', async () => {
  const sent = jest.spyOn(globalThis, 'fetch').mockImplementation(async () => Response.json({}));
  await show(<HandOutDialog course={aCourse()} into="/home/tp2" onClose={() => {}} />);
  const file = new File(['x'], 'main.c');
  Object.defineProperty(file, 'webkitRelativePath', { value: 'tp2/main.c' });
  jest.spyOn(HTMLInputElement.prototype, 'click').mockImplementation(function () {
    fireEvent.change(this, { target: { files: [file] } });
  });
  await user.click(await screen.findByRole('button', { name: 'Choose a folder' }));
  await screen.findByText('Each student gets, for example, /home/tp2/main.c');
  await user.click(button('Hand out'));
  await waitFor(() => expect(sent).toHaveBeenCalled());
  expect(await new Response(sent.mock.calls[0][1].body).text()).toContain('"path":"main.c"');
});

it('a hand-out is withdrawn after a confirmation', async () => {
  const handOut = {
    id: 'h',
    path: '/tmp',
    files: 1,
    bytes: 1,
    createdAt: AT,
    pending: 0,
    delivered: 0,
    failed: 2,
    deliveries: [],
  };
  const api = await show(<HandOutsPanel course="c" handOuts={[handOut]} mayManage onChanged={() => {}} />, {
    api: { withdrawCourseHandOut: { id: 'h' } },
  });
  await user.click(button('Withdraw the hand-out to /tmp'));
  await screen.findByText(/Files that were delivered stay/);
  expect(api.callsOf('withdrawCourseHandOut')).toEqual([]);
  await user.click(button('Withdraw'));
  await waitFor(() => expect(api.callsOf('withdrawCourseHandOut')).toEqual([{ course: 'c', handOut: 'h' }]));
});

it('a template offers only the images of its kind', async () => {
  const image = { tenant: 'quimica', source: 'import', origin: '', sizeBytes: 1, drvms: [], createdAt: AT };
  const images = pageOf([
    { ...image, id: '1', name: 'tree', files: 9 },
    { ...image, id: '2', name: 'disk', files: 0 },
  ]);
  const template = { id: 't', name: 'lab', description: '', body: '{"dvos":"linux"}' };
  await show(<TemplateDialog template={template} onClose={() => {}} onDone={() => {}} />, {
    role: 'tenant-admin',
    api: { images, dvosKinds, environments: PENDING },
  });
  const { parentElement: list } = await screen.findByRole('option', { name: 'tree' });
  expect([...list.children].map(({ textContent }) => textContent)).toEqual(['host', 'tree']);
});

describe('a teacher', () => {
  it('sees an invitation that bounced, and is offered no deletion of DRVMs', async () => {
    const members = [{ user: 'beto', invitation: 'pending', invitationError: '550 No such user' }];
    await show(<MembersPanel members={members} mayManage mayDeleteDrvms={false} onChanged={() => {}} />, {
      role: 'member',
      api: { dvosKinds },
    });
    expect(screen.getByRole('cell', { name: /550/ }).textContent).toMatch(/^not delivered/);
    await user.click(screen.getByRole('checkbox', { name: /beto/ }));
    expect(['Start', 'Delete'].map((name) => screen.queryAllByRole('button', { name }).length)).toEqual([
      1, 0,
    ]);
  });

  it("reads which deadlines come after the DRVMs' deletion", async () => {
    const assignments = ['2029', '2031'].map((year) => ({
      id: year,
      name: year,
      path: '/home',
      dueAt: `${year}-01-01T00:00:00Z`,
      copies: 0,
      changed: 0,
    }));
    await show(<AssignmentsPanel course={aCourse({ deletesAt: AT })} />, { api: { assignments } });
    expect((await screen.findByText(/^No copy will be taken/)).closest('tr').textContent).toMatch(/^2031/);
  });

  it('with a course quota can create a course from Courses', async () => {
    const courseQuotas = [{ user: 'ana', tenant: 'quimica', drvms: 9, used: 0 }];
    await show(<CoursesScreen />, { role: 'member', api: { courses: pageOf([]), courseQuotas } });
    expect((await screen.findByRole('link', { name: 'Create a course' })).getAttribute('href')).toBe(
      '/courses/new',
    );
  });
});

describe('a student', () => {
  const showHome = (drvms, receipts = []) => {
    const owned = { drvms: 0, cpu: 0, memoryMiB: 0, diskGiB: 0 };
    const home = { drvms, total: drvms.length, owned, templates: [], teaches: [] };
    const api = { home, receipts, dvosKinds, courseQuotas: [], sshServer: PENDING, myDepartments: PENDING };
    return show(<MemberHome />, { role: 'member', api });
  };

  it.each([
    ['linux', /You can still download its files/, 1],
    ['mol', /To reach its files, ask an administrator/, 0],
  ])('of a %s course that has ended reads whether the files can be reached', async (dvos, text, links) => {
    const drvm = {
      id: 'd',
      name: 'redes-ana',
      tenant: 'quimica',
      dvos,
      state: 'stopped',
      suspended: false,
      detail: '',
      memoryMiB: 256,
      diskGiB: 1,
    };
    await showHome([
      {
        ...drvm,
        onDemand: true,
        access: 'owner',
        expiresAt: '2020-01-01T00:00:00Z',
        applications: [],
        assignments: [],
      },
    ]);
    await screen.findByText(text);
    expect(screen.queryAllByRole('link', { name: 'Files' })).toHaveLength(links);
  });

  it('sees their marks after their last DRVM is deleted', async () => {
    const feedback = {
      at: AT,
      by: 'prof',
      comment: 'Passed',
      folder: '/home/feedback/tp',
      files: [],
      attachments: [],
    };
    await showHome([], [{ course: 'redes', assignment: 'tp', assignmentId: 'tp', dueAt: AT, feedback }]);
    expect((await screen.findByRole('row', { name: /^tp/ })).textContent).toContain('Passed');
  });

  it("reads in the sharing dialog that the course's staff can read the files", async () => {
    const sharing = { owner: 'ana', isPrivate: true, access: 'owner', course: 'redes', shares: [] };
    await show(
      <SharingDialog drvm={{ id: 'd', name: 'redes-ana', tenant: 'quimica' }} onClose={() => {}} />,
      {
        role: 'member',
        api: { sharing, groups: pageOf([]) },
      },
    );
    expect((await screen.findByText(/^Private to ana/)).textContent).toMatch(
      /course redes can also read its files/,
    );
  });

  it('has Software in the menu', async () => {
    const Places = () =>
      usePlaces()
        .map(({ href }) => href)
        .join(' ');
    await show(<Places />, { role: 'member' });
    expect(screen.getByTestId('signed-in').textContent).toContain('/software');
  });
});

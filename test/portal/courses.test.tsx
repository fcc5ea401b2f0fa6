import { afterEach, expect, it, jest } from '@jest/globals';
import { SubmissionsDialog } from '../../apps/portal/src/app/(portal)/courses/[course]/assignment-dialogs.js';
import { SyncDialog } from '../../apps/portal/src/app/(portal)/courses/[course]/people-dialogs.js';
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

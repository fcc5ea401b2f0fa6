import { afterEach, expect, it, jest } from '@jest/globals';
import { ViewerContext } from '../../apps/portal/src/session/viewer-context.js';
import { SearchButton } from '../../apps/portal/src/shell/search/search-button.js';
import { aCourse, aDrvm, aSite, pageOf } from './support/fixtures.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const hit = { path: '/manual/using/network#ports', page: 'Network', heading: 'Ports' };
const lists = { drvms: pageOf([aDrvm({ name: 'redes-ana' })]), nodes: pageOf([]) };
const person = { displayName: 'Inés Paredes', email: null };

afterEach(() => jest.restoreAllMocks());

async function search(words, setting, { status = 200, content = <SearchButton /> } = {}) {
  jest.spyOn(globalThis, 'fetch').mockImplementation(async () => Response.json([hit], { status }));
  const api = await show(content, setting);
  await user.keyboard('{Control>}k{/Control}');
  await fill(await screen.findByRole('textbox'), words);
  await waitFor(() => expect(screen.queryAllByText('Searching…')).toHaveLength(0));
  return api;
}
const labels = () =>
  [...document.querySelectorAll('.mantine-Spotlight-actionLabel')].map((each) => each.textContent);

it('an administrator finds DRVMs, courses, people, jobs and the manual, and opens a person', async () => {
  const job = {
    id: '7',
    number: 7,
    name: 'redes.sh',
    user: 'ana',
    state: 'RUNNING',
    elapsedSeconds: 1,
    cpus: 1,
    nodes: [],
  };
  const queue = { drvm: 'lab', drvmId: 'lab-id', tenant: 'quimica', active: 1, jobs: [job] };
  const users = [
    { id: '1', name: 'ines', ...person },
    { id: '2', name: 'beto' },
  ];
  const api = await search('redes', {
    api: {
      ...lists,
      courses: pageOf([aCourse()]),
      users: pageOf(users),
      jobQueues: pageOf([queue]),
      jobHistory: pageOf([]),
    },
  });
  expect(labels()).toEqual(['redes-ana', 'redes', 'Inés Paredes', '7 redes.sh', 'Ports']);
  expect(api.callsOf('jobQueues').at(-1)).toMatchObject({ search: 'redes' });
  expect(api.callsOf('jobHistory')).toMatchObject([{ filter: { name: 'redes' } }]);
  await user.click(document.querySelectorAll('[data-action]')[2]);
  expect(location.pathname + location.search).toBe('/departments?q=ines');
});

// A request for a list without a fixture, such as that of all users, fails the test.
it('a teacher finds their own students, also from a page of the manual', async () => {
  const api = {
    ...lists,
    site: aSite({ teaches: true }),
    courses: pageOf([aCourse()]),
    courseMembers: [{ user: 'ip', ...person }],
  };
  const content = (
    <ViewerContext value={null}>
      <SearchButton />
    </ViewerContext>
  );
  await search('ines', { role: 'member', api }, { content });
  await waitFor(() => expect(labels()).toEqual(['Ports', 'Inés Paredes']));
});

it('Enter opens a page of the manual that arrived after the last key', async () => {
  await search('publish', { role: 'member', api: lists });
  await user.keyboard('{Enter}');
  expect(location.pathname + location.hash).toBe(hit.path);
});

it('says which part of the search failed, and shows the rest', async () => {
  await search('redes', { role: 'member', api: lists }, { status: 502 });
  expect([labels(), screen.getByRole('status').textContent]).toEqual([
    ['redes-ana'],
    expect.stringContaining('failed'),
  ]);
});

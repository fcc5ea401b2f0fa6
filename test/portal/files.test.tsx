import { decodeFrame } from '@drvs/contracts';
import { afterEach, expect, it, jest } from '@jest/globals';
import { DrvmCard } from '../../apps/portal/src/app/(portal)/drvm-card.js';
import { FilesScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/files/files-screen.js';
import { Uploads, useUploads } from '../../apps/portal/src/app/(portal)/drvms/[name]/files/uploads.js';
import { PENDING } from './support/fixture-api.js';
import { aDrvm, dvosKinds } from './support/fixtures.js';
import { fill, screen, show, user, waitFor, within } from './support/show.js';

const OWN = { owner: 'ana', group: 'user', isOwn: true, isReadOnly: false };
const HIS = { owner: 'beto', group: 'user', isOwn: false, isReadOnly: true };
const entry = (path, kind, mode, more = OWN) => ({
  path,
  kind,
  mode,
  size: 9,
  modifiedAt: '2026-03-01T12:00:00Z',
  ...more,
});
const TREE = [
  entry('/home', 'directory', 0o755, { ...HIS, owner: 'root' }),
  entry('/home/.drvs', 'directory', 0o755),
  entry('/home/ana', 'directory', 0o700),
  entry('/home/ana/proj', 'directory', 0o700),
  entry('/home/ana/proj/fit.sh', 'file', 0o644),
  entry('/home/ana/proj/out', 'directory', 0o755),
  entry('/home/ana/his', 'symlink', 0o777, { ...OWN, target: '/home/shared/his' }),
  entry('/home/ana/his/notes', 'file', 0o644, HIS),
];

function showFiles(path, { accounts = 'personal', ...more } = {}) {
  const drvm = aDrvm({ dvos: 'linux', accounts });
  return show(<FilesScreen name={drvm.name} id={drvm.id} />, {
    address: path ? `/?path=${path}` : '/',
    api: {
      drvm,
      dvosKinds,
      user: { id: 'ana', hasTotp: false, linksByName: false, siteAccount: 'agarcia' },
      files: (folder) => TREE.filter((each) => each.path.replace(/\/[^/]*$/, '') === folder.path),
      file: (asked) =>
        TREE.find((each) => each.path === asked.path && !each.target) ??
        entry(asked.path, 'directory', 0o755, HIS),
      projectFolders: [],
      setFileMode: { skipped: 0 },
      ...more,
    },
  });
}
const press = async (name, role = 'button') => user.click(await screen.findByRole(role, { name }));
async function choose(name, action) {
  // happy-dom has no popovers.
  const row = (await screen.findByRole('button', { name: `Actions for ${name}` })).closest('tr');
  const menu = Object.assign(row.querySelector('[popover]'), { hidePopover() {} });
  menu.dispatchEvent(Object.assign(new Event('toggle'), { newState: 'open' }));
  await user.click(await within(row).findByText(action));
}

afterEach(() => jest.restoreAllMocks());

it('a folder of 9,000 files is shown in pages, and its search does not follow into another folder', async () => {
  const many = Array.from({ length: 9_000 }, (_, at) => entry(`/home/ana/run${at}`, 'directory', 0o755));
  await showFiles('/home/ana', {
    files: ({ path }) => (path === '/home/ana' ? many : [entry(`${path}/result`, 'file', 0o644)]),
  });
  await screen.findByText('1–50 of 9,000');
  await fill(screen.getByRole('searchbox'), 'run8999');
  await press('run8999');
  expect(await screen.findByText('result')).toBeTruthy();
});

it.each([
  ['personal', '/home/ana'],
  ['site', '/home/agarcia'],
])("the Files screen of a DRVM with %s accounts opens the viewer's home", async (accounts, path) => {
  const api = await showFiles(null, { accounts });
  await waitFor(() => expect(api.callsOf('files').at(-1)).toMatchObject({ path }));
});

it.each([
  ['loaded', dvosKinds],
  ['not yet loaded', PENDING],
])('the link on a card leaves the folder to Files, with the kinds %s', async (_, kinds) => {
  const drvm = {
    ...aDrvm({ dvos: 'linux', memoryMiB: 256, diskGiB: 1 }),
    access: 'use',
    applications: [],
    assignments: [],
  };
  await show(<DrvmCard drvm={drvm} />, { api: { dvosKinds: kinds, sshServer: PENDING } });
  await screen.findByRole('link', { name: kinds === PENDING ? 'Files' : 'Jobs' });
  expect(screen.getByRole('link', { name: 'Files' }).search).toBe('?id=aula-id');
});

it('/home offers no upload, and hides the folder of DRVS', async () => {
  await showFiles('/home');
  await screen.findByText(/it belongs to the system/);
  await screen.findByRole('button', { name: 'ana' });
  expect([screen.queryByText('Upload files'), screen.queryByText('.drvs')]).toEqual([null, null]);
});

it('a link opens its folder, where a colleague’s file shows its owner and mode, and opens read-only', async () => {
  await showFiles('/home/ana', {
    textFile: { encoding: 'utf-8', text: 'x', isTruncated: false, version: '1' },
  });
  await press('his');
  await screen.findByRole('row', { name: /notes.*beto.*rw-r--r--/ });
  await press('notes', 'link');
  await waitFor(() => expect(screen.getByRole('dialog').textContent).toContain('only beto can change it'));
  expect(screen.queryByText('Save')).toBeNull();
});

it('an owner lets the group write to a folder and its contents, and learns what was skipped', async () => {
  const api = await showFiles('/home/ana', { setFileMode: { skipped: 2 } });
  await choose('proj', 'Permissions');
  await user.selectOptions(await screen.findByLabelText('Group user'), 'Read and write');
  await press('Also apply to everything in it', 'checkbox');
  await press('Save');
  await screen.findByText(/except on 2 entries/);
  expect(api.callsOf('setFileMode')).toMatchObject([
    { path: '/home/ana/proj', mode: '770', recursive: true },
  ]);
});

it('a shared folder moves into its project without replacing anything, opens, and leaves a link', async () => {
  const fetch = jest.spyOn(globalThis, 'fetch').mockImplementation(async () => Response.json({}));
  const optics = { name: 'optics', path: '/home/projects/optics', isOwn: true };
  const api = await showFiles('/home/ana', { projectFolders: [optics] });
  await choose('proj', 'Share with a project');
  await press('Move and share');
  const to = '/home/projects/optics/proj';
  await waitFor(() => expect(api.callsOf('files').at(-1).path).toBe(to));
  const [[, renaming], [address, linking]] = fetch.mock.calls;
  expect(JSON.parse(renaming.body)).toEqual({ from: '/home/ana/proj', to, replace: false });
  expect(api.callsOf('setFileMode')).toMatchObject([{ path: to, mode: '750', recursive: false }]);
  expect(address).toContain('tree?path=%2Fhome%2Fana&');
  const { header } = decodeFrame(new Uint8Array(await linking.body.arrayBuffer()));
  expect(header.entries).toMatchObject([{ path: 'proj', kind: 'symlink', target: to }]);
});

it('the download of a folder with an unreadable part says which', async () => {
  const problem = { code: 'NotAllowed', detail: '/home/ana/proj/key could not be read' };
  jest.spyOn(globalThis, 'fetch').mockResolvedValue(Response.json(problem, { status: 403 }));
  await showFiles('/home/ana');
  await choose('proj', 'Download as ZIP');
  await screen.findByText('/home/ana/proj was not downloaded.');
  await screen.findByText(/proj\/key could not be read/);
});

it('a script is submitted from its folder, with a picked directory and amounts as people write them', async () => {
  const api = await showFiles('/home/ana/proj', {
    projects: [],
    reservations: [],
    jobPolicy: {},
    submitJob: { id: '12_[1-3]' },
  });
  await choose('fit.sh', 'Submit as a job');
  await press('Browse');
  await waitFor(() => expect(screen.getAllByRole('button', { name: 'out' })).toHaveLength(2));
  await user.click(screen.getAllByRole('button', { name: 'out' })[1]);
  await waitFor(() => expect(screen.getByRole('button', { name: 'Use this folder' }).disabled).toBe(false));
  await press('Use this folder');
  await fill(screen.getByLabelText('Memory'), 'plenty');
  await fill(screen.getByLabelText('Time limit'), '2h');
  await press('Submit');
  await screen.findByText('Write an amount such as 200M, 200 MiB or 1.5G.');
  await fill(screen.getByLabelText('Memory'), '1.5G');
  await press('Submit');
  await waitFor(() => expect(location.pathname).toBe('/drvms/aula/jobs/12'));
  const [{ input }, ...others] = api.callsOf('submitJob');
  expect([input.script, others]).toEqual([undefined, []]);
  expect(input).toMatchObject({
    path: '/home/ana/proj/fit.sh',
    directory: '/home/ana/proj',
    options: ['--chdir=/home/ana/proj/out', '--mem=1536M', '--time=120'],
  });
});

it('a folder’s upload that breaks off lists what is missing, and sends only that', async () => {
  const sent = [];
  jest.spyOn(XMLHttpRequest.prototype, 'open').mockImplementation((_, address) => sent.push(address));
  jest.spyOn(XMLHttpRequest.prototype, 'setRequestHeader').mockImplementation(() => {});
  jest.spyOn(XMLHttpRequest.prototype, 'send').mockImplementation(function () {
    queueMicrotask(() => (sent.length === 2 ? this.onerror() : this.onload()));
  });
  const chosen = [
    { path: 'data', file: null },
    { path: 'data/small', file: new File(['x'], 'small') },
    { path: 'data/large', file: new File([new Uint8Array(2_000_000)], 'large') },
  ];
  function Sender() {
    const uploads = useUploads('aula', '/home', () => {});
    return (
      <>
        <button type="button" onClick={() => uploads.send(chosen)}>
          Send
        </button>
        <Uploads {...uploads} />
      </>
    );
  }
  await show(<Sender />);
  await press('Send');
  await screen.findByText('data/large');
  expect(screen.queryByText('data/small')).toBeNull();
  await press('Upload what is missing');
  await waitFor(() => expect(screen.queryByRole('status')).toBeNull());
  expect(sent.slice(2)).toEqual([expect.stringContaining('content?path=%2Fhome%2Fdata%2Flarge')]);
});

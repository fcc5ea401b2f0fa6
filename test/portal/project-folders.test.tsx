import { expect, it } from '@jest/globals';
import { FilesScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/files/files-screen.js';
import ProjectsSection from '../../apps/portal/src/app/(portal)/drvms/[name]/jobs/projects-section.js';
import { aDrvm, dvosKinds } from './support/fixtures.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const MIB = 2 ** 20;
const own = {
  name: 'optics',
  path: '/home/projects/optics',
  project: 'optics',
  isOwn: true,
  usedBytes: 3 * MIB,
  allowedBytes: 20 * MIB,
  problem: null,
};
const left = { ...own, name: 'old~10001', project: null, isOwn: false };

it("the Files screen leads to the viewer's project folders, and shows their use", async () => {
  const drvm = aDrvm({ dvos: 'linux', accounts: 'personal' });
  const api = await show(<FilesScreen name={drvm.name} id={drvm.id} />, {
    api: { drvm, dvosKinds, files: [], file: { kind: 'directory' }, projectFolders: [own, left] },
  });
  await user.click(await screen.findByRole('button', { name: 'optics' }));
  await waitFor(() => expect(api.callsOf('files').at(-1)).toMatchObject({ path: own.path }));
  expect(screen.getByRole('navigation', { name: 'Your projects’ folders' }).textContent).toMatch(
    /optics3 MiB of 20 MiB$/,
  );
});

it("a new project's form sets the folder's limit, and takes over the folder of a removed project", async () => {
  const api = await show(<ProjectsSection drvm="1" mayManage hasFolders />, {
    api: { projects: [], projectFolders: [own, left], setProject: { name: 'lasers' } },
  });
  await user.click(await screen.findByRole('button', { name: 'New project' }));
  await fill(await screen.findByLabelText(/^Name/), 'lasers');
  await fill(screen.getByLabelText(/^Disk limit of the folder/), '2');
  await user.selectOptions(await screen.findByLabelText(/^Take over/), left.name);
  await user.click(screen.getByRole('button', { name: 'Save' }));
  await waitFor(() =>
    expect(api.callsOf('setProject')).toMatchObject([
      { input: { folderLimitMiB: 2_048, folderFrom: left.name } },
    ]),
  );
});

import { APPLICATIONS, DEFAULT_APPLICATIONS } from '@drvs/contracts';
import { expect, it } from '@jest/globals';
import ApplicationsDialog from '../../apps/portal/src/app/(portal)/drvms/[name]/applications-dialog.js';
import * as portal from '../../apps/portal/src/parts/application-button.js';
import { screen, show } from './support/show.js';

const applications = Object.entries(APPLICATIONS).map(([name, { title }]) => ({
  name,
  title,
  state: 'stopped',
  job: null,
  isOutdated: false,
}));

it('the portal knows the same built-in and default applications as the API', () => {
  expect(Object.entries(portal.APPLICATION_TITLES)).toEqual(
    applications.map(({ name, title }) => [name, title]),
  );
  expect(portal.DEFAULT_APPLICATIONS).toEqual(DEFAULT_APPLICATIONS);
});

it.each([
  ['en', 'Desktop'],
  ['es', 'Escritorio'],
] as const)(
  'the dialog opens RStudio and the desktop, at once or as a job, in the language %s',
  async (locale, desktop) => {
    await show(<ApplicationsDialog drvm="lab" name="lab" hasQueue onClose={() => undefined} />, {
      locale,
      api: { applications, sshServer: { port: null, fingerprint: '' }, sshKeys: [] },
    });
    for (const [name, title] of [
      ['rstudio', 'RStudio'],
      ['desktop', desktop],
    ]) {
      const link = await screen.findByRole('link', { name: title });
      expect(link.getAttribute('href')).toBe(`/open?drvm=lab&application=${name}`);
      expect(screen.getAllByRole('button', { name: new RegExp(title) })).toHaveLength(1);
    }
  },
);

import { afterEach, expect, it, jest } from '@jest/globals';
import { FeedbackDialog } from '../../apps/portal/src/app/(portal)/courses/[course]/feedback-dialog.js';
import LtiPanel from '../../apps/portal/src/app/(portal)/courses/[course]/lti-panel.js';
import LtiPlatformsPanel from '../../apps/portal/src/app/(portal)/settings/lti-platforms-panel.js';
import { ConnectScreen } from '../../apps/portal/src/app/lti/connect/connect-screen.js';
import { LaunchScreen } from '../../apps/portal/src/app/lti/launch-screen.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const click = async (name) => user.click(await screen.findByRole('button', { name }));

afterEach(() => jest.restoreAllMocks());

it.each([
  ['replayed', /already used/],
  ['call 555-0100', /could not finish the launch/],
])('a launch that is refused as "%s" says so in the words of the portal', async (refused, text) => {
  await show(<LaunchScreen refused={refused} />);
  expect(screen.getByRole('alert').textContent).toMatch(text);
});

it('an account is connected only after its owner has seen both names and agreed', async () => {
  const replace = jest.spyOn(location, 'replace').mockImplementation(() => {});
  const api = await show(<ConnectScreen ticket="t" />, {
    api: {
      ltiLaunch: { platform: 'moodle', title: 'Redes', person: 'Ana Paz' },
      connectLtiAccount: { path: '/open' },
    },
  });
  await screen.findByText(/from Redes on moodle as Ana Paz.*the DRVS account \w+/);
  expect(api.callsOf('connectLtiAccount')).toEqual([]);
  await click('Connect and continue');
  await waitFor(() => expect(replace).toHaveBeenCalledWith('/open'));
});

it('a site is registered from a form that shows the URLs of DRVS', async () => {
  const api = await show(<LtiPlatformsPanel />, {
    api: { ltiPlatforms: [], registerLtiPlatform: { name: 'aula' } },
  });
  await click('Register a site');
  expect((await screen.findByLabelText('Initiate login URL')).value).toMatch(/\/api\/v1\/lti\/login$/);
  await fill(screen.getByLabelText(/^Name/), 'aula');
  await fill(screen.getByLabelText(/^Address of the site/), 'https://campus.example.org');
  await fill(screen.getByLabelText(/^Client ID/), 'abc');
  await click('Save');
  const input = { kind: 'moodle', url: 'https://campus.example.org', clientId: 'abc', issuer: null };
  await waitFor(() => expect(api.callsOf('registerLtiPlatform')).toMatchObject([{ name: 'aula', input }]));
});

it('a linked course shows its unsent marks with their cause, also before it is unlinked', async () => {
  const error = { code: 'NodeUnreachable', message: 'HTTP 503' };
  const unsentMarks = ['ana', 'beto'].map((name) => ({ assignment: 'tp1', user: name, error }));
  await show(<LtiPanel course="c" />, {
    api: { ltiLink: { platform: 'moodle', title: 'Redes', notEnrolled: [], unsentMarks } },
  });
  expect((await screen.findByText('ana (tp1), beto (tp1)')).nextSibling.textContent).toBe('HTTP 503');
  await click('Unlink');
  await screen.findByText(/2 marks have not reached the gradebook/);
});

it.each([
  ['0', { mark: { score: 0, outOf: 20 } }],
  ['', { removeMark: true }],
])('the mark "%s" is sent without the untouched comment', async (typed, input) => {
  const feedback = { comment: 'Good', mark: { score: 7, outOf: 20 }, files: [], attachments: [] };
  const api = await show(
    <FeedbackDialog
      course="c"
      assignment="tp"
      submission={{ users: ['ana'], feedback }}
      onClose={() => {}}
    />,
    { api: { giveFeedback: { at: '2030-01-01T00:00:00.000Z' } } },
  );
  await user.clear(await screen.findByLabelText('Mark'));
  if (typed) await user.type(screen.getByLabelText('Mark'), typed);
  await user.click(document.querySelector('button[type=submit]'));
  await waitFor(() => expect(api.callsOf('giveFeedback').map((call) => call.input)).toEqual([input]));
});

import { expect, it } from '@jest/globals';
import { SettingsScreen } from '../../apps/portal/src/app/(portal)/settings/settings-screen.js';
import { MailFailures } from '../../apps/portal/src/parts/mail-failures.js';
import { screen, show, user } from './support/show.js';

const value = JSON.stringify({ host: 'smtp.example.org', port: 587, from: 'drvs@example.org' });
const settings = [{ key: 'mail.smtp', value, isDefault: false, about: '' }];

it('shows the result of the test when a mail server is saved, and sends another', async () => {
  const setSetting = {
    key: 'mail.smtp',
    mailTest: { recipient: 'ana@example.org', error: '535 Bad password' },
  };
  const testMail = { recipient: 'ana@example.org', error: null };
  await show(<SettingsScreen />, {
    api: { settings, setSetting, testMail, mailFailures: [] },
  });
  await user.click(await screen.findByRole('button', { name: /Outgoing mail/ }));
  await user.click(await screen.findByRole('button', { name: 'Save' }));
  expect((await screen.findByRole('alert')).textContent).toMatch(/ana@example.org failed.*535 Bad password/);
  await user.click(screen.getByRole('button', { name: 'Done' }));
  await user.click(await screen.findByRole('button', { name: 'Send a test email' }));
  await user.click(await screen.findByRole('button', { name: 'Send' }));
  expect((await screen.findByRole('alert')).textContent).toContain(
    'accepted a test email to ana@example.org',
  );
});

it('lists, in Spanish, only the undelivered mail of its screen', async () => {
  const failure = {
    recipient: 'ops@example.org',
    isRetried: true,
    error: '450 Greylisted',
    queuedAt: '2027-01-08T12:00:00Z',
  };
  const mailFailures = [
    { ...failure, id: '2', origin: 'alert', name: 'disk-full' },
    { ...failure, id: '1', origin: 'invitation', name: 'ana' },
  ];
  await show(<MailFailures isShown={({ origin }) => origin === 'alert'} />, {
    locale: 'es',
    api: { mailFailures },
  });
  expect((await screen.findByRole('alert')).textContent).toMatch(
    /^1 correo no se entregóRegla de alerta disk-full, a ops@example.org.*Se reintentará · 450 Greylisted$/,
  );
});

import { expect, test } from '@jest/globals';
import { createTransport } from 'nodemailer';
import { senderOf } from './sender.js';

test.each([
  ['drvs@localhost', 'drvs@localhost'],
  ['"drvs@example.org"', 'drvs@example.org'],
  ['DRVS <drvs@example.org>', 'DRVS <drvs@example.org>'],
  ['DRVS < drvs@example.org >', 'DRVS <drvs@example.org>'],
  ['DRVS <drvs@example.org', 'DRVS <drvs@example.org>'],
  ['<drvs@example.org> DRVS', 'DRVS <drvs@example.org>'],
  ['drvs@example.org DRVS', 'DRVS <drvs@example.org>'],
  ['drvs@example.org (DRVS)', 'DRVS <drvs@example.org>'],
  ['"Physics, DRVS@head" <drvs@example.org>', '"Physics, DRVS@head" <drvs@example.org>'],
])('mail from %s is sent as from %s', async (from, header) => {
  const transport = createTransport({ streamTransport: true, buffer: true });
  const { message } = await transport.sendMail({ from: senderOf(from), to: 'ana@example.org', text: '' });
  expect(/^From: (.*)/m.exec(String(message))[1]).toBe(header);
});

test('a text without an address is no sender', () => expect(senderOf('DRVS')).toBeNull());

import { expect, it } from '@jest/globals';
import ExpiryNotices from '../../apps/portal/src/shell/expiry-notices.js';
import { screen, show, user } from './support/show.js';

const at = '2027-07-15T12:00:00.000Z';
const backup = '0198c0de-0000-7000-8000-000000000001';

it('offers a student the files of a deleted DRVM, until the notice is dismissed', async () => {
  const expiryNotices = [{ kind: 'deleted', drvm: 'redes-ana', course: 'redes', at, backup }];
  await show(<ExpiryNotices />, { role: 'member', api: { expiryNotices } });
  const link = await screen.findByRole('link', { name: 'Download files of redes-ana' });
  expect(link.getAttribute('href')).toBe(`/api/v1/final-backups/${backup}/archive`);
  await user.click(screen.getByLabelText('Dismiss'));
  expect(screen.queryByRole('link')).toBeNull();
});

it('warns a student before the class ends', async () => {
  const expiryNotices = [{ kind: 'class', drvm: 'redes-ana', course: 'redes', at, backup: null }];
  await show(<ExpiryNotices />, { role: 'member', api: { expiryNotices } });
  const notice = await screen.findByRole('complementary');
  expect(notice.textContent).toMatch(/room for redes-ana until July 1[56], 2027.*Save your work/);
});

it('tells a teacher, in Spanish, when the DRVMs of a course are deleted', async () => {
  const expiryNotices = [{ kind: 'ended', drvm: null, course: 'redes', at, backup: null }];
  await show(<ExpiryNotices />, { role: 'member', locale: 'es', api: { expiryNotices } });
  const notice = await screen.findByRole('complementary');
  expect(notice.textContent).toMatch(/del curso redes, y se eliminarán el 1[56] de julio de 2027/);
});

import { expect, it } from '@jest/globals';
import { HelpLink } from '../../apps/portal/src/shell/help-link.js';
import { aSite } from './support/fixtures.js';
import { screen, show, waitFor } from './support/show.js';

it.each([
  ['member', 'es', 'Ayuda de esta pantalla', '/manual/es/estudiante', 'es'],
  ['member', 'en', 'Help for this screen', '/manual/start/student', 'en'],
  ['supra-admin', 'es', 'Ayuda de esta pantalla (en inglés)', '/manual/start/administrator', 'en'],
] as const)(
  "the start page's Help link for a %s in %s is called %j and leads to %s",
  async (role, locale, name, href, language) => {
    await show(<HelpLink />, { role, locale });
    const link = await screen.findByRole('link', { name });
    expect([link.getAttribute('href'), link.getAttribute('hreflang')]).toEqual([href, language]);
  },
);

it("the start page's Help link leads a teacher to the teacher's page", async () => {
  await show(<HelpLink />, { role: 'member', api: { site: aSite({ teaches: true }) } });
  await waitFor(() => expect(screen.getByRole('link').getAttribute('href')).toBe('/manual/start/teacher'));
});

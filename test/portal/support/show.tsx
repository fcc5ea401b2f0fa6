import type { Role } from '@drvs/contracts';
import { expect } from '@jest/globals';
import { MantineProvider } from '@mantine/core';
import { cleanup, configure, render, screen } from '@testing-library/react/pure.js';
import { userEvent } from '@testing-library/user-event';
import { AppRouterContext } from 'next/dist/shared/lib/app-router-context.shared-runtime.js';
import {
  PathnameContext,
  SearchParamsContext,
} from 'next/dist/shared/lib/hooks-client-context.shared-runtime.js';
import { NextIntlClientProvider } from 'next-intl';
import { type ReactNode, useMemo, useState } from 'react';
import { Provider } from 'urql';
import { theme } from '../../../apps/portal/src/app/theme.js';
import en from '../../../apps/portal/src/messages/en.json';
import es from '../../../apps/portal/src/messages/es.json';
import { SessionGate } from '../../../apps/portal/src/session/session.js';
import { FixtureApi, type Fixtures } from './fixture-api.js';
import { aSite } from './fixtures.js';

export { screen, waitFor, within } from '@testing-library/react/pure.js';

// As for a step in a browser: the limit only ends what hangs, on a machine that runs other tests too.
configure({ asyncUtilTimeout: 90_000 });

export const user = userEvent.setup({ delay: null, pointerEventsCheck: 0 });

/** Replaces the text of a field in one step. */
export async function fill(field: HTMLElement, text: string): Promise<void> {
  await user.clear(field);
  if (text !== '') await user.paste(text);
}

/** Opens the page's only menu. This DOM has no popovers. */
export async function openMenu(): Promise<void> {
  const menu = await screen.findByRole('menu', { hidden: true });
  menu.hidePopover = () => {};
  menu.dispatchEvent(Object.assign(new Event('toggle'), { newState: 'open' }));
}

interface Setting {
  api?: Fixtures;
  /** Every role but the supra-administrator belongs to the department `quimica`. */
  role?: Role;
  locale?: 'en' | 'es';
  /** The path and query of the page. */
  address?: string;
}

let shown: FixtureApi[] = [];

/** Renders a screen or a part of one as the portal's layouts do, for someone who is signed in. */
export async function show(
  content: ReactNode,
  { api: fixtures, role = 'supra-admin', locale = 'en', address = '/' }: Setting = {},
): Promise<FixtureApi> {
  const me = { id: 'ana', name: 'ana', role, tenant: role === 'supra-admin' ? null : 'quimica' };
  const api = new FixtureApi({ me, site: aSite(), mailFailures: [], ltiPlatforms: [], ...fixtures });
  shown.push(api);
  document.documentElement.lang = locale;
  history.replaceState(null, '', address);
  render(
    <NextIntlClientProvider
      locale={locale}
      messages={{ en, es }[locale]}
      timeZone="UTC"
      onError={({ message }) => api.faults.push(message)}
    >
      <MantineProvider theme={theme} env="test" withCssVariables={false} withGlobalClasses={false}>
        <Router>
          <Provider value={api.client}>
            <SessionGate>
              <div data-testid="signed-in">{content}</div>
            </SessionGate>
          </Provider>
        </Router>
      </MantineProvider>
    </NextIntlClientProvider>,
  );
  await screen.findByTestId('signed-in');
  return api;
}

/** Navigation changes `location` and what the hooks of Next.js return; the content stays. */
function Router({ children }: { children: ReactNode }) {
  const [url, setUrl] = useState(() => new URL(location.href));
  const router = useMemo(() => {
    const go = (address: string) => {
      history.replaceState(null, '', address);
      setUrl(new URL(location.href));
    };
    return { push: go, replace: go };
  }, []);
  return (
    <AppRouterContext value={router}>
      <PathnameContext value={url.pathname}>
        <SearchParamsContext value={url.searchParams}>{children}</SearchParamsContext>
      </PathnameContext>
    </AppRouterContext>
  );
}

/** Runs after each test, which fails if a fixture was wrong or a translation was missing. */
export function cleanUp(): void {
  cleanup();
  const faults = shown.flatMap((api) => api.faults);
  shown = [];
  expect(faults).toEqual([]);
}

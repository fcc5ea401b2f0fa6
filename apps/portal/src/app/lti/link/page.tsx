import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { SessionGate } from '@/session/session';
import { launchTicket } from '../launch-ticket';
import { LinkScreen } from './link-screen';

export const generateMetadata = pageTitle('lti.link.title');

export default async function LinkPage(): Promise<ReactNode> {
  return (
    <SessionGate>
      <LinkScreen ticket={await launchTicket()} />
    </SessionGate>
  );
}

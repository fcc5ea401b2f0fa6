import type { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { SessionGate } from '@/session/session';
import { launchTicket } from '../launch-ticket';
import { ConnectScreen } from './connect-screen';

export const generateMetadata = pageTitle('lti.connect.title');

export default async function ConnectPage(): Promise<ReactNode> {
  return (
    <SessionGate>
      <ConnectScreen ticket={await launchTicket()} />
    </SessionGate>
  );
}

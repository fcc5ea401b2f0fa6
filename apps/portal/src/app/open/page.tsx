import { ReactNode } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { SessionGate } from '@/session/session';
import { HeadStart } from './head-start';
import { OpenScreen } from './open-screen';

export const generateMetadata = pageTitle('applications.title');

export default async function OpenPage({
  searchParams,
}: {
  searchParams: Promise<Record<string, string | undefined>>;
}): Promise<ReactNode> {
  const { drvm = '', application = '', job } = await searchParams;
  return (
    <>
      {job === undefined && <HeadStart drvm={drvm} application={application} />}
      <SessionGate>
        <OpenScreen drvm={drvm} application={application} job={job} />
      </SessionGate>
    </>
  );
}

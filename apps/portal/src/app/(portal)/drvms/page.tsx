import { DrvmsQuery } from '@/graphql/drvm';
import { prefetch } from '@/graphql/prefetch';
import { Prefetched } from '@/graphql/provider';
import { pageTitle } from '@/i18n/page-title';
import { DrvmsScreen } from './drvms-screen';

export const generateMetadata = pageTitle('drvms.title');

export default async function DrvmsPage() {
  return (
    <Prefetched responses={await prefetch(DrvmsQuery)}>
      <DrvmsScreen />
    </Prefetched>
  );
}

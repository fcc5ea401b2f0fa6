import { pageTitle } from '@/i18n/page-title';
import { NewDrvmScreen } from './new-drvm-screen';

export const generateMetadata = pageTitle('newDrvm.title');

export default function NewDrvmPage() {
  return <NewDrvmScreen />;
}

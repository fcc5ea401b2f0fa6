import { pageTitle } from '@/i18n/page-title';
import { ImagesScreen } from './images-screen';

export const generateMetadata = pageTitle('images.title');

export default function ImagesPage() {
  return <ImagesScreen />;
}

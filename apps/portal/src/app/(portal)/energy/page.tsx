import { pageTitle } from '@/i18n/page-title';
import { EnergyScreen } from './energy-screen';

export const generateMetadata = pageTitle('energy.title');

export default function EnergyPage() {
  return <EnergyScreen />;
}

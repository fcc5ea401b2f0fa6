import { pageTitle } from '@/i18n/page-title';
import { SetPasswordForm } from './set-password-form';

export const generateMetadata = pageTitle('setPassword.title');

export default function SetPasswordPage() {
  return <SetPasswordForm />;
}

import { pageTitle } from '@/i18n/page-title';
import { ForgotPasswordForm } from './forgot-password-form';

export const generateMetadata = pageTitle('forgotPassword.title');

export default function ForgotPasswordPage() {
  return <ForgotPasswordForm />;
}

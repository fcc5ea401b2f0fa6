import { Suspense } from 'react';
import { pageTitle } from '@/i18n/page-title';
import { LoginForm } from './login-form';

export const generateMetadata = pageTitle('login.title');

export default function LoginPage() {
  return (
    <Suspense>
      <LoginForm />
    </Suspense>
  );
}

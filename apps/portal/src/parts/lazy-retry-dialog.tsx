import dynamic from 'next/dynamic';

/** Loaded when an operation is to be retried. */
export const RetryDialog = dynamic(() => import('./retry-dialog').then((loaded) => loaded.RetryDialog), {
  ssr: false,
});

import dynamic from 'next/dynamic';

/** Loaded when a form is opened. */
export const FormDialog = dynamic(() => import('./form-dialog').then((loaded) => loaded.FormDialog), {
  ssr: false,
});

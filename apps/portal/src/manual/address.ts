/** The portal's path of a page of the manual, such as `using/jobs.md#projects`. A README stands at its folder's path. */
export const manualPath = (page: string): string =>
  `/manual/${page}`.replace(/(\/README)?\.md(?=#|$)/, '').replace(/\/(?=#|$)/, '');

/** @param page a path in the manual, with or without `.md` */
export const languageOf = (page: string): 'en' | 'es' => (page.startsWith('es/') ? 'es' : 'en');

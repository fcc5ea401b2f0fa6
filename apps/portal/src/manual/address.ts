/** The portal's path of a page of the manual, such as `using/jobs.md#projects`. A README stands at its folder's path. */
export const manualPath = (page: string): string =>
  `/manual/${page}`.replace(/(\/README)?\.md(?=#|$)/, '').replace(/\/(?=#|$)/, '');

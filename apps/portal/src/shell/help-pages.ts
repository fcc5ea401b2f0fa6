/** The manual's page for each route of the portal. Of two routes that match a path, the first counts. */
export const HELP_PAGES: Readonly<Record<string, string>> = {
  '/': 'start/administrator.md',
  '/account': 'using/portal.md#departments-and-accounts',
  '/activity': 'operating/security.md#audit',
  '/alerts': 'operating/alerts.md',
  '/alerts/rules': 'operating/alerts.md#default-rules',
  '/backups': 'operating/backups.md',
  '/courses': 'start/teacher.md',
  '/courses/new': 'start/teacher.md#create-the-course',
  '/courses/[course]': 'using/courses.md#people',
  '/departments': 'using/portal.md#departments-and-accounts',
  '/drvms': 'using/portal.md#many-at-once',
  '/drvms/new': 'using/portal.md#drvms',
  '/drvms/[name]': 'using/portal.md#drvms',
  '/drvms/[name]/backups': 'operating/backups.md#restoring-a-drvm',
  '/drvms/[name]/configuration': 'using/portal.md#drvms',
  '/drvms/[name]/console': 'using/portal.md#drvms',
  '/drvms/[name]/files': 'using/results.md#folders',
  '/drvms/[name]/jobs': 'using/jobs.md',
  '/drvms/[name]/jobs/[job]': 'using/jobs.md#a-jobs-page',
  '/drvms/[name]/runs': 'using/results.md#run-history',
  '/drvms/[name]/screen': 'using/vm.md#the-screen',
  '/energy': 'operating/energy.md',
  '/forgot-password': 'operating/accounts.md#invitation-and-reset-links',
  '/groups': 'using/sharing.md#groups',
  '/images': 'using/images.md',
  '/jobs': 'start/researcher.md',
  '/jobs/history': 'using/job-history.md',
  '/login': 'operating/accounts.md',
  '/lti': 'using/lti.md#students',
  '/lti/connect': 'using/lti.md#existing-accounts',
  '/lti/link': 'using/lti.md#link-a-course',
  '/network': 'using/network.md#external-hosts',
  '/nodes': 'operating/inventory.md',
  '/nodes/[name]': 'using/portal.md#the-cluster',
  '/open': 'using/applications.md',
  '/operations': 'operating/operations.md',
  '/plans': 'operating/plans.md',
  '/set-password': 'start/student.md#sign-in',
  '/settings': 'cli-reference.md#setting',
  '/software': 'using/software.md',
  '/storage': 'operating/linux-nodes.md#storage-pools',
  '/templates': 'using/leases.md#templates',
  '/usage': 'operating/usage.md',
  '/what-if': 'operating/plans.md#what-if',
};

/** The routes on which a member, such as a student, gets another page. */
export const MEMBER_PAGES: Readonly<Record<string, string>> = {
  '/': 'start/student.md',
  '/drvms/[name]/files': 'start/student.md#your-files',
};

export const SPANISH_PAGES: Readonly<Record<string, string>> = {
  'start/student.md': 'es/estudiante.md',
  'start/student.md#sign-in': 'es/estudiante.md#ingresar',
  'start/student.md#your-files': 'es/estudiante.md#sus-archivos',
};

const matches = (route: string, path: string): boolean =>
  new RegExp(`^${route.replace(/\[\w+]/g, '[^/]+')}/?$`).test(path);

const pageIn = (pages: Readonly<Record<string, string>>, path: string): string | undefined =>
  Object.entries(pages).find(([route]) => matches(route, path))?.[1];

/** The page for a path of the portal; the manual's contents for a path without one. */
export function helpPageOf(
  path: string,
  { role, teaches, locale }: { role?: string; teaches?: boolean; locale?: string } = {},
): string {
  if (role === 'member' && teaches && path === '/') return 'start/teacher.md';
  const page = (role === 'member' && pageIn(MEMBER_PAGES, path)) || (pageIn(HELP_PAGES, path) ?? 'README.md');
  return (locale === 'es' && SPANISH_PAGES[page]) || page;
}

import {
  IconActivity,
  IconArchive,
  IconBell,
  IconBolt,
  IconBox,
  IconDatabase,
  IconHome,
  IconLayoutGrid,
  IconListCheck,
  IconNetwork,
  IconPackage,
  IconReportAnalytics,
  IconRoute,
  IconSchool,
  IconServer,
  IconServer2,
  IconSettings,
  IconStack2,
  IconTemplate,
  IconUsers,
  IconUsersGroup,
} from '@tabler/icons-react';
import { useQuery } from 'urql';
import { SiteQuery } from '@/graphql/session';
import { type Rights, seesPower, seesUsage, useViewer } from '@/session/session';

type Person = Rights & { teaches?: boolean; usesJobs?: boolean };

const isMember = ({ role }: Rights): boolean => role === 'member';
const isStaff = (viewer: Rights): boolean => !isMember(viewer);

/** The screens of the portal, in the order of the navigation; `key` with the letter goes there (`g` first). */
const PLACES = [
  { group: null, href: '/', key: 'home', letter: 'h', icon: IconHome, isFor: isMember },
  { group: null, href: '/', key: 'cluster', letter: 'c', icon: IconLayoutGrid, isFor: isStaff },
  { group: 'compute', href: '/drvms', key: 'drvms', letter: 'd', icon: IconServer2 },
  {
    group: 'compute',
    href: '/jobs',
    key: 'jobs',
    letter: 'j',
    icon: IconStack2,
    isFor: (person: Person) => isStaff(person) || person.usesJobs,
  },
  {
    group: 'compute',
    href: '/courses',
    key: 'courses',
    letter: 'k',
    icon: IconSchool,
    isFor: (person: Person) => isStaff(person) || person.teaches,
  },
  { group: 'compute', href: '/templates', key: 'templates', letter: 'm', icon: IconTemplate, isFor: isStaff },
  { group: 'compute', href: '/images', key: 'images', letter: 'i', icon: IconPackage },
  { group: 'compute', href: '/software', key: 'software', letter: 'w', icon: IconBox },
  { group: 'compute', href: '/backups', key: 'backups', letter: 'b', icon: IconArchive },
  { group: 'infrastructure', href: '/nodes', key: 'nodes', letter: 'n', icon: IconServer, isFor: seesPower },
  {
    group: 'infrastructure',
    href: '/storage',
    key: 'storage',
    letter: 'f',
    icon: IconDatabase,
    isFor: seesPower,
  },
  {
    group: 'infrastructure',
    href: '/network',
    key: 'network',
    letter: 'x',
    icon: IconNetwork,
    isFor: isStaff,
  },
  { group: 'infrastructure', href: '/plans', key: 'plans', letter: 'p', icon: IconRoute, isFor: isStaff },
  { group: 'infrastructure', href: '/energy', key: 'energy', letter: 'e', icon: IconBolt, isFor: isStaff },
  { group: 'monitoring', href: '/alerts', key: 'alerts', letter: 'l', icon: IconBell },
  { group: 'monitoring', href: '/operations', key: 'operations', letter: 'o', icon: IconListCheck },
  { group: 'monitoring', href: '/activity', key: 'activity', letter: 'a', icon: IconActivity },
  {
    group: 'monitoring',
    href: '/usage',
    key: 'usage',
    letter: 'u',
    icon: IconReportAnalytics,
    isFor: ({ role }: Rights) => seesUsage(role),
  },
  {
    group: 'administration',
    href: '/departments',
    key: 'departments',
    letter: 't',
    icon: IconUsersGroup,
    isFor: isStaff,
  },
  { group: 'administration', href: '/groups', key: 'groups', letter: 'r', icon: IconUsers, isFor: isStaff },
  {
    group: 'administration',
    href: '/settings',
    key: 'settings',
    letter: 's',
    icon: IconSettings,
    isFor: seesPower,
  },
] as const;

/** The viewer's: what would only be refused, or be empty, is not offered. */
export function usePlaces(): (typeof PLACES)[number][] {
  const viewer = useViewer();
  const [{ data }] = useQuery({ query: SiteQuery });
  return PLACES.filter((place) => !('isFor' in place) || place.isFor({ ...viewer, ...data?.site }));
}

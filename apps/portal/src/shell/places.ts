import {
  IconActivity,
  IconArchive,
  IconBell,
  IconBolt,
  IconHome,
  IconLayoutGrid,
  IconListCheck,
  IconPackage,
  IconReportAnalytics,
  IconRoute,
  IconSchool,
  IconServer2,
  IconSettings,
  IconTemplate,
  IconUsers,
  IconUsersGroup,
} from '@tabler/icons-react';
import { type Rights, seesPower, seesUsage } from '@/session/session';

const isMember = ({ role }: Rights): boolean => role === 'member';
const isStaff = (viewer: Rights): boolean => !isMember(viewer);

/** The screens of the portal, in the order of the navigation; `key` with the letter goes there (`g` first). */
const PLACES = [
  { href: '/', key: 'home', letter: 'h', icon: IconHome, isFor: isMember },
  { href: '/', key: 'cluster', letter: 'c', icon: IconLayoutGrid, isFor: isStaff },
  { href: '/drvms', key: 'drvms', letter: 'd', icon: IconServer2 },
  { href: '/courses', key: 'courses', letter: 'k', icon: IconSchool, isFor: isStaff },
  { href: '/templates', key: 'templates', letter: 'm', icon: IconTemplate, isFor: isStaff },
  { href: '/images', key: 'images', letter: 'i', icon: IconPackage },
  { href: '/backups', key: 'backups', letter: 'b', icon: IconArchive },
  { href: '/plans', key: 'plans', letter: 'p', icon: IconRoute, isFor: isStaff },
  { href: '/energy', key: 'energy', letter: 'e', icon: IconBolt, isFor: isStaff },
  {
    href: '/usage',
    key: 'usage',
    letter: 'u',
    icon: IconReportAnalytics,
    isFor: ({ role }: Rights) => seesUsage(role),
  },
  { href: '/alerts', key: 'alerts', letter: 'l', icon: IconBell },
  { href: '/operations', key: 'operations', letter: 'o', icon: IconListCheck },
  { href: '/activity', key: 'activity', letter: 'a', icon: IconActivity },
  { href: '/departments', key: 'departments', letter: 't', icon: IconUsersGroup, isFor: isStaff },
  { href: '/groups', key: 'groups', letter: 'r', icon: IconUsers, isFor: isStaff },
  { href: '/settings', key: 'settings', letter: 's', icon: IconSettings, isFor: seesPower },
] as const;

/** Those of a role: what would only be refused is not offered. */
export const placesFor = (viewer: Rights): (typeof PLACES)[number][] =>
  PLACES.filter((place) => !('isFor' in place) || place.isFor(viewer));

'use client';
import { Burger, Button, Group, NavLink, Text } from '@mantine/core';
import { useDisclosure } from '@mantine/hooks';
import { IconChevronDown, IconKey, IconLogout, IconUser } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { usePathname, useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { Fragment, type ReactNode } from 'react';
import { useMutation } from 'urql';
import { leaveFor } from '@/graphql/addresses';
import { LogoutMutation } from '@/graphql/session';
import { leave } from '@/parts/leave';
import Link from '@/parts/link';
import { Menu, MenuItem, MenuLabel } from '@/parts/menu';
import { Detail } from '@/parts/small';
import { useViewer } from '@/session/session';
import { AlertBell } from './alert-bell';
import { HelpLink } from './help-link';
import { Kiosk, useKiosk } from './kiosk';
import { Logo } from './logo';
import { OperationsDrawer } from './operations-drawer';
import { usePlaces } from './places';
import { Preferences } from './preferences';
import classes from './shell.module.css';
import { Shortcuts } from './shortcuts';
import { SiteNotices, SupportLink } from './site-notices';
import { ViewAsBanner } from './view-as-banner';
import { WaitingRequests } from './waiting-requests';

const ExpiryNotices = dynamic(() => import('./expiry-notices'), { ssr: false });

/** Screens that have no entry of their own stand below that from which they are reached. */
const BELOW: Readonly<Record<string, string>> = { '/what-if': '/plans' };
const isWithin = (path: string, href: string): boolean =>
  Object.entries(BELOW).some(([own, above]) => path.startsWith(own) && above === href) ||
  (href === '/' ? path === '/' : path.startsWith(href));

export function Shell({ children }: { children: ReactNode }) {
  const t = useTranslations('shell');
  const isKiosk = useKiosk();
  const path = usePathname();
  const router = useRouter();
  const viewer = useViewer();
  const places = usePlaces();
  const [isOpen, { toggle, close }] = useDisclosure();
  const [, logout] = useMutation(LogoutMutation);
  const signOut = async () => {
    await logout({});
    leaveFor('/login');
  };
  if (isKiosk)
    return (
      <Kiosk>
        <ViewAsBanner />
        {children}
      </Kiosk>
    );
  return (
    <div className={classes.shell}>
      <a className="skip" href="#content">
        {t('skip')}
      </a>
      <header className={classes.header}>
        <Group h="100%" px={{ base: 'xs', xs: 'md' }} gap={0} justify="space-between" wrap="nowrap">
          <Group gap="sm" wrap="nowrap">
            <Burger opened={isOpen} onClick={toggle} hiddenFrom="sm" size="sm" aria-label={t('menu')} />
            <Link
              href="/"
              aria-label="DRVS"
              style={{ display: 'flex', color: 'inherit', textDecoration: 'none' }}
            >
              <Logo isCompact />
            </Link>
          </Group>
          <Group gap={2} wrap="nowrap">
            <Shortcuts />
            <OperationsDrawer />
            <AlertBell />
            <HelpLink />
            <Preferences />
            <Menu
              label={viewer.name}
              target={(props) => (
                <Button
                  variant="subtle"
                  color="gray"
                  leftSection={<IconUser size={18} aria-hidden />}
                  rightSection={
                    <Text span inherit lh={0} visibleFrom="xs">
                      <IconChevronDown size={14} aria-hidden />
                    </Text>
                  }
                  px="xs"
                  aria-label={viewer.name}
                  {...props}
                >
                  <Text span inherit truncate maw={160} visibleFrom="xs">
                    {viewer.name}
                  </Text>
                </Button>
              )}
            >
              <MenuLabel>
                {t(`roles.${viewer.role}`)}
                {viewer.tenant && ` · ${viewer.tenant}`}
              </MenuLabel>
              <MenuItem icon={IconKey} onClick={() => leave(() => router.push('/account'))}>
                {t('account')}
              </MenuItem>
              <MenuItem icon={IconLogout} onClick={() => leave(signOut)}>
                {t('signOut')}
              </MenuItem>
            </Menu>
          </Group>
        </Group>
      </header>
      <nav className={classes.navigation} aria-label={t('navigation')} data-open={isOpen}>
        {places.map(({ href, key, icon: Icon, group }, at) => (
          <Fragment key={href}>
            {group && group !== places[at - 1]?.group && (
              <Detail fw={600} px="sm" pt="xs" pb={2}>
                {t(`sections.${group}`)}
              </Detail>
            )}
            <NavLink
              py={4}
              component={Link}
              href={href}
              label={t(key)}
              leftSection={<Icon size={18} stroke={1.6} aria-hidden />}
              rightSection={key === 'departments' && viewer.role === 'supra-admin' && <WaitingRequests />}
              active={isWithin(path, href)}
              aria-current={path === href ? 'page' : undefined}
              onClick={close}
              style={{ borderRadius: 'var(--mantine-radius-md)', flex: 'none' }}
            />
          </Fragment>
        ))}
        <SupportLink />
      </nav>
      <main className={classes.main} id="content">
        <ViewAsBanner />
        <SiteNotices />
        <ExpiryNotices />
        {children}
      </main>
    </div>
  );
}

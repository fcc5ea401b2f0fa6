'use client';
import { Center, Loader } from '@mantine/core';
import dynamic from 'next/dynamic';
import { usePathname, useRouter } from 'next/navigation';
import { type ReactNode, useContext, useEffect, useState, useSyncExternalStore } from 'react';
import type { MeQuery as Me } from '@/gen/graphql';
import { setCsrfToken } from '@/graphql/connection';
import { MeQuery } from '@/graphql/session';
import { sessionEnd } from '@/graphql/session-end';
import { errorCode } from '@/parts/errors';
import { Trouble } from '@/parts/trouble';
import { usePolledQuery } from '@/parts/use-polled-query';
import { ViewerContext } from './viewer-context';

const SignInAgain = dynamic(() => import('./sign-in-again'), { ssr: false });
const RightsChanged = dynamic(() => import('./rights-changed'), { ssr: false });

/** Who is signed in. Only below SessionGate. */
export function useViewer(): Me['me'] {
  const viewer = useContext(ViewerContext);
  if (viewer === null) throw new Error('useViewer outside of SessionGate');
  return viewer;
}

export type Rights = Pick<Me['me'], 'role' | 'tenant'>;

/** Supra-administrators and tenant administrators may create and delete DRVMs. */
export const mayManageDrvms = (role: string): boolean => role === 'supra-admin' || role === 'tenant-admin';
/** Power settings and the planners' policy are for cluster-wide accounts. */
export const seesPower = ({ tenant }: Rights): boolean => !tenant;
/** What was used is accounted to departments; members see only what they have now. */
export const seesUsage = (role: string): boolean => role !== 'member';
/** The audit log is for administrators and auditors. */
export const seesAudit = (role: string): boolean => role !== 'member';
/** Members see to their own programs: the API knows who asked for the rest. */
export const mayChangeOperations = (role: string, kind: string): boolean =>
  mayManageDrvms(role) || (role === 'member' && kind === 'process.migrate');
export const mayRunPrograms = (role: string): boolean => role !== 'auditor';

/** Who is taken a right away sees it soon, also on a screen that asks for nothing. */
const RIGHTS_EVERY_MS = 10_000;

const rightsOf = ({ id, role, tenant }: Me['me']): string => [id, role, tenant].join('/');

/**
 * Shows its children to who is signed in and sends everybody else to the sign-in page, which leads back here. When the
 * session ends while the page is open, the page stays as it is and one signs in again over it.
 */
export function SessionGate({ children }: { children: ReactNode }) {
  const router = useRouter();
  const path = usePathname();
  const { data, error, fetching, refresh: again } = usePolledQuery({ query: MeQuery }, RIGHTS_EVERY_MS);
  const [viewer, setViewer] = useState<Me['me'] | null>(data?.me ?? null);
  const isEnded = useSyncExternalStore(sessionEnd.subscribe, sessionEnd.get, () => false);
  const isSignedOut = error !== undefined && errorCode(error) === 'NotAuthenticated';

  useEffect(() => {
    if (!data) return;
    setCsrfToken(data.me.csrfToken ?? null);
    setViewer((before) => {
      // For somebody else all is seen anew: what stands here is not for these eyes.
      if (before !== null && before.id !== data.me.id) location.reload();
      // Whose rights are others now keeps the page until what was typed there is taken along; the API knows the new ones.
      const isOther = before !== null && rightsOf(before) !== rightsOf(data.me);
      const isSame = before !== null && before.viewUntil === data.me.viewUntil;
      return isOther || isSame ? before : data.me;
    });
    sessionEnd.set(false);
  }, [data]);
  useEffect(() => {
    if (isEnded) again();
  }, [isEnded, again]);
  useEffect(() => {
    if (isSignedOut && viewer === null) router.replace(`/login?next=${encodeURIComponent(path)}`);
  }, [isSignedOut, viewer, path, router]);

  if (viewer)
    return (
      <ViewerContext.Provider value={viewer}>
        {children}
        {data && rightsOf(viewer) !== rightsOf(data.me) && (
          <RightsChanged role={data.me.role} tenant={data.me.tenant ?? null} />
        )}
        {isEnded && isSignedOut && <SignInAgain name={viewer.name} onDone={again} />}
      </ViewerContext.Provider>
    );
  if (error && !isSignedOut && !fetching) {
    return (
      <Center mih="100vh" p="md">
        <Trouble error={error} onRetry={again} />
      </Center>
    );
  }
  return (
    <Center mih="100vh">
      <Loader />
    </Center>
  );
}

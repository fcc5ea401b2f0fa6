'use client';
import dynamic from 'next/dynamic';
import { useViewer } from '@/session/session';
import { ClusterScreen } from './cluster-screen';

const MemberHome = dynamic(() => import('./member-home'));

/** Members start at their own DRVMs, everyone else at the cluster. */
export function StartScreen({ areStepsAside }: { areStepsAside: boolean }) {
  return useViewer().role === 'member' ? <MemberHome /> : <ClusterScreen areStepsAside={areStepsAside} />;
}

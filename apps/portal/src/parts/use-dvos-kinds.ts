import { useQuery } from 'urql';
import type { DvosKindsQuery as Kinds } from '@/gen/graphql';
import { DvosKindsQuery } from '@/graphql/drvm';
import { SiteQuery } from '@/graphql/session';

/** The kinds of DVOS and their capabilities. Empty until the API has responded. */
export function useDvosKinds(): Kinds['dvosKinds'] {
  return useQuery({ query: DvosKindsQuery })[0].data?.dvosKinds ?? [];
}

/** Undefined until the API has responded. */
export const useDvosKind = (dvos: string): Kinds['dvosKinds'][number] | undefined =>
  useDvosKinds().find(({ name }) => name === dvos);

/** The kind that a creation gets if it names none. `lacksLinux`: it is mol only because no node offers linux. */
export function useDefaultDvos(): { defaultDvos: string; lacksLinux: boolean; isLoaded: boolean } {
  const site = useQuery({ query: SiteQuery })[0].data?.site;
  return { defaultDvos: 'linux', lacksLinux: false, ...site, isLoaded: site !== undefined };
}

import { useQuery } from 'urql';
import type { DvosKindsQuery as Kinds } from '@/gen/graphql';
import { DvosKindsQuery } from '@/graphql/drvm';

/** The kinds of DVOS and their capabilities. Empty until the API has responded. */
export function useDvosKinds(): Kinds['dvosKinds'] {
  return useQuery({ query: DvosKindsQuery })[0].data?.dvosKinds ?? [];
}

/** Undefined until the API has responded. */
export const useDvosKind = (dvos: string): Kinds['dvosKinds'][number] | undefined =>
  useDvosKinds().find(({ name }) => name === dvos);

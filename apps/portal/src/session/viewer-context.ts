import { createContext } from 'react';
import type { MeQuery } from '@/gen/graphql';

/** Who is signed in; null on the pages before that. */
export const ViewerContext = createContext<MeQuery['me'] | null>(null);

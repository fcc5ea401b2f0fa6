'use client';
import NextLink from 'next/link';
import { useRouter } from 'next/navigation';
import type { ComponentProps } from 'react';
import { mayLeave } from './leave';

/**
 * A link to another screen. Nothing of it is fetched before it is followed: a map of a cluster has hundreds of them, and each
 * would be a request that brings next to nothing, since screens are made when they are asked for.
 */
export default function Link(props: ComponentProps<typeof NextLink> & { href: string }) {
  const router = useRouter();
  return (
    <NextLink
      prefetch={false}
      onNavigate={(event) => mayLeave(() => router.push(props.href)) || event.preventDefault()}
      {...props}
    />
  );
}

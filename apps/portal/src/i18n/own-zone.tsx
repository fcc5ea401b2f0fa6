'use client';
import { useRouter } from 'next/navigation';
import { useTimeZone } from 'next-intl';
import { useEffect } from 'react';
import { remember, ZONE_COOKIE } from '@/parts/cookies';

/** Times are shown in the browser's time zone; the server learns the zone when the first page is there. */
export function OwnZone() {
  const router = useRouter();
  const shown = useTimeZone();
  useEffect(() => {
    const own = new Intl.DateTimeFormat().resolvedOptions().timeZone;
    if (own === shown || document.cookie.includes(`${ZONE_COOKIE}=${encodeURIComponent(own)}`)) return;
    remember(ZONE_COOKIE, own);
    router.refresh();
  }, [shown, router]);
  return null;
}

'use client';
import dynamic from 'next/dynamic';

const Notices = dynamic(() => import('@mantine/notifications').then((loaded) => loaded.Notifications), {
  ssr: false,
});

/** The notification area; it is loaded after the page. */
export function LazyNotices() {
  return <Notices position="top-right" />;
}

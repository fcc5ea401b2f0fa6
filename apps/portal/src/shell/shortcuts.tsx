'use client';
import { useDisclosure } from '@mantine/hooks';
import dynamic from 'next/dynamic';
import { useRouter } from 'next/navigation';
import { useEffect, useRef } from 'react';
import { leave } from '@/parts/leave';
import { usePlaces } from './places';
import { SearchButton } from './search/search-button';

const KeySheet = dynamic(() => import('./key-sheet'), { ssr: false });
/** After `g`, the letter of a place must come within this. */
const SEQUENCE_MS = 1_500;

/** Keys are for those who are not writing: not in fields, nor in a terminal (WCAG 2.2, 2.1.4). */
function isWriting(target: EventTarget | null): boolean {
  return (
    target instanceof HTMLElement &&
    target.closest('input, textarea, select, [contenteditable], .xterm') !== null
  );
}

/** The search button of the header, with all that is reached by keys alone: palette, `g` and a letter, `?`. */
export function Shortcuts() {
  const router = useRouter();
  const places = usePlaces();
  const [isSheetOpen, sheet] = useDisclosure();
  const goneSince = useRef(0);

  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (event.ctrlKey || event.metaKey || event.altKey || isWriting(event.target)) return;
      if (event.key === '?') return sheet.open();
      if (event.key === 'g') {
        goneSince.current = event.timeStamp;
        return;
      }
      const place = places.find(({ letter }) => letter === event.key);
      if (place && event.timeStamp - goneSince.current < SEQUENCE_MS) leave(() => router.push(place.href));
      goneSince.current = 0;
    };
    window.addEventListener('keydown', onKey);
    return () => window.removeEventListener('keydown', onKey);
  }, [places, router, sheet]);

  return (
    <>
      <SearchButton />
      {isSheetOpen && <KeySheet onClose={sheet.close} />}
    </>
  );
}

'use client';
import { ActionIcon } from '@mantine/core';
import { IconSearch } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { type ReactNode, useEffect, useState } from 'react';

const Palette = dynamic(() => import('./palette'), { ssr: false });

/** Opens the search, as does Ctrl or Cmd with K. Its code is loaded on first use. */
export function SearchButton(): ReactNode {
  const t = useTranslations('palette');
  const [openings, setOpenings] = useState(0);
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (!(event.ctrlKey || event.metaKey) || event.key.toLowerCase() !== 'k') return;
      event.preventDefault();
      setOpenings((count) => count + 1);
    };
    window.addEventListener('keydown', onKey);
    return () => window.removeEventListener('keydown', onKey);
  }, []);
  return (
    <>
      <ActionIcon
        variant="subtle"
        color="gray"
        size="lg"
        title={`${t('open')} (Ctrl K)`}
        aria-label={t('open')}
        aria-keyshortcuts="Control+K"
        onClick={() => setOpenings(openings + 1)}
      >
        <IconSearch size={20} stroke={1.6} aria-hidden />
      </ActionIcon>
      {openings > 0 && <Palette openings={openings} />}
    </>
  );
}

'use client';
import { NativeSelect, Skeleton } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { type ReactNode } from 'react';
import { FoundDrvm } from '../found-drvm';

const ScreenView = dynamic(() => import('./screen-view'), {
  ssr: false,
  loading: () => <Skeleton h={480} />,
});

export function GuestScreen({ name, id }: { name: string; id: string | null }): ReactNode {
  const t = useTranslations('guests');
  const [guest, setGuest] = useInputState('guest1');
  return (
    <FoundDrvm name={name} id={id} tab="screen">
      {({ id: drvm, guests }) => (
        <ScreenView drvm={drvm} guest={guest}>
          {!!guests && guests > 1 && (
            <NativeSelect
              aria-label={t('guest')}
              data={Array.from({ length: guests }, (_, nth) => `guest${nth + 1}`)}
              value={guest}
              onChange={setGuest}
            />
          )}
        </ScreenView>
      )}
    </FoundDrvm>
  );
}

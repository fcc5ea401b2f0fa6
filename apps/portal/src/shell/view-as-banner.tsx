'use client';
import { Button } from '@mantine/core';
import { IconEye } from '@tabler/icons-react';
import { useFormatter, useTranslations } from 'next-intl';
import { useEffect } from 'react';
import { useMutation } from 'urql';
import { leaveFor } from '@/graphql/addresses';
import { EndViewAsMutation } from '@/graphql/session';
import { Strong } from '@/parts/small';
import { useViewer } from '@/session/session';
import classes from './view-as-banner.module.css';

const leave = () => leaveFor('/departments');

/** On every screen while one sees what others see; when its time is over, one is oneself again. */
export function ViewAsBanner() {
  const { viewUntil, viewed, tenant } = useViewer();
  const t = useTranslations('viewAs');
  const format = useFormatter();
  const [{ fetching }, end] = useMutation(EndViewAsMutation);
  useEffect(() => {
    if (!viewUntil) return;
    const timer = setTimeout(leave, new Date(viewUntil).getTime() - Date.now());
    return () => clearTimeout(timer);
  }, [viewUntil]);
  if (!viewUntil) return null;
  const until = format.dateTime(new Date(viewUntil), { timeStyle: 'short' });
  return (
    <div className={classes.banner} role="status">
      <IconEye size={18} aria-hidden />
      <Strong className={classes.words}>{t('banner', { name: viewed ?? tenant ?? '', until })}</Strong>
      <Button
        size="compact-sm"
        variant="white"
        color="dark"
        loading={fetching}
        onClick={async () => {
          await end({});
          leave();
        }}
      >
        {t('end')}
      </Button>
    </div>
  );
}

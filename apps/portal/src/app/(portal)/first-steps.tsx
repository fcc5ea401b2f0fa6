'use client';
import { Button, CloseButton, Group, Paper } from '@mantine/core';
import { IconCircleCheck, IconCircleDashed } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import type { ClusterFieldsFragment } from '@/gen/graphql';
import { FIRST_STEPS_COOKIE, remember } from '@/parts/cookies';
import Link from '@/parts/link';
import { drvmHref } from '@/parts/links';
import { Heading, Note, Strong } from '@/parts/small';
import { mayManageDrvms, mayRunPrograms, useViewer } from '@/session/session';

/** From nothing to a running program of one's own: what is to be done next, until it is done or put aside. */
export function FirstSteps({
  nodes,
  areAside,
  otherwise = null,
}: {
  nodes: ClusterFieldsFragment[];
  /** They were put aside before. */
  areAside: boolean;
  /** In their place when they are done or put aside. */
  otherwise?: ReactNode;
}) {
  const t = useTranslations('firstSteps');
  const { role } = useViewer();
  const [isAside, setAside] = useState(areAside);
  const slices = nodes.flatMap((node) => node.slices);
  const [first] = slices;
  const isRunning = slices.some(({ processes }) => processes > 0);
  const putAside = () => {
    setAside(true);
    remember(FIRST_STEPS_COOKIE, 'aside');
  };
  if (isAside || isRunning || !mayRunPrograms(role)) return otherwise;
  const steps = [
    { key: 'create', isDone: first !== undefined, href: mayManageDrvms(role) ? '/drvms/new' : null },
    { key: 'run', isDone: false, href: first ? drvmHref(first.drvm, first.drvmId) : null },
    { key: 'migrate', isDone: false, href: null },
  ] as const;
  const next = steps.find(({ isDone }) => !isDone);
  return (
    <Paper className="card" p="md" radius="md" component="section" aria-label={t('title')}>
      <Group justify="space-between" mb="xs" wrap="nowrap">
        <Heading>{t('title')}</Heading>
        <CloseButton onClick={putAside} aria-label={t('skip')} title={t('skip')} />
      </Group>
      <ol style={{ margin: 0, padding: 0, listStyle: 'none' }}>
        {steps.map(({ key, isDone, href }) => {
          const Icon = isDone ? IconCircleCheck : IconCircleDashed;
          return (
            <Group key={key} component="li" gap="sm" wrap="nowrap" align="flex-start" mb="xs">
              <Icon size={20} aria-hidden style={{ flex: 'none', marginTop: 2 }} />
              <div>
                <Strong>
                  {t(`${key}.title`)} {isDone && `· ${t('done')}`}
                </Strong>
                <Note>{t(`${key}.${key === 'create' && href === null ? 'whoElse' : 'what'}`)}</Note>
                {key === next?.key && href && (
                  <Button component={Link} href={href} size="xs" mt={6}>
                    {t(`${key}.title`)}
                  </Button>
                )}
              </div>
            </Group>
          );
        })}
      </ol>
    </Paper>
  );
}

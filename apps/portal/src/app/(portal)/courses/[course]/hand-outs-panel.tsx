'use client';
import { Button, Group, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { HandOutsQuery } from '@/gen/graphql';
import { RetryHandOutMutation, WithdrawHandOutMutation } from '@/graphql/courses';
import { useAmounts } from '@/parts/amounts';
import { DangerButton } from '@/parts/buttons';
import { ErrorText } from '@/parts/error-text';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { SmallButton } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { useMoment } from '@/parts/use-moment';

const LATEST_SHOWN = 2;

/** The deliveries of each hand-out, with the DRVMs where one failed or met a changed file. */
export default function HandOutsPanel({
  course,
  handOuts,
  mayManage,
  onChanged,
}: {
  course: string;
  handOuts: HandOutsQuery['courseHandOuts'];
  mayManage: boolean;
  onChanged: () => void;
}) {
  const t = useTranslations('courses.handOuts');
  const moment = useMoment();
  const { bytes } = useAmounts();
  const [showsAll, setShowsAll] = useState(false);
  const [{ error }, retry] = useMutation(RetryHandOutMutation);
  const [, withdraw] = useMutation(WithdrawHandOutMutation);
  const [withdrawing, setWithdrawing] = useState<{ id: string; path: string }>();
  // An older one stays in view while it needs attention.
  const shown = handOuts.filter(
    ({ pending, failed }, index) => showsAll || index < LATEST_SHOWN || pending + failed > 0,
  );
  return (
    <Section
      title={t('title')}
      aside={
        shown.length < handOuts.length && (
          <Button size="compact-sm" variant="subtle" onClick={() => setShowsAll(true)}>
            {t('all', { count: handOuts.length })}
          </Button>
        )
      }
    >
      <Stack gap="xs">
        {shown.map(
          ({ id, path, files, pending, delivered, failed, deliveries, replace, createdAt, ...handOut }) => {
            const notable = deliveries.filter((delivery) => delivery.error || delivery.changed.length > 0);
            return (
              <div key={id}>
                <Group gap="xs">
                  <Text size="sm" style={{ overflowWrap: 'anywhere' }}>
                    <b>{path}</b> · {t('files', { count: files })} · {bytes(handOut.bytes)} ·{' '}
                    {moment(createdAt)}
                  </Text>
                  <Tag color={pending > 0 ? 'blue' : 'teal'}>
                    {t('delivered', { delivered, all: deliveries.length })}
                  </Tag>
                  {failed > 0 && <Tag color="red">{t('failed', { count: failed })}</Tag>}
                  {failed > 0 && mayManage && (
                    <SmallButton onClick={() => retry({ course, handOut: id }).then(onChanged)}>
                      {t('retry')}
                    </SmallButton>
                  )}
                  {handOut.withdrawnAt && <Tag color="gray">{t('withdrawn')}</Tag>}
                  {!handOut.withdrawnAt && mayManage && (
                    <DangerButton
                      label={t('withdrawThis', { path })}
                      onClick={() => setWithdrawing({ id, path })}
                    >
                      {t('withdraw')}
                    </DangerButton>
                  )}
                </Group>
                {notable.length > 0 && (
                  <details>
                    <summary>{t('details', { count: notable.length })}</summary>
                    {notable.map((delivery) => (
                      <Text key={delivery.drvm} size="sm" pl="md" style={{ overflowWrap: 'anywhere' }}>
                        <b>{delivery.drvm}:</b> {delivery.error && <ErrorText error={delivery.error} />}{' '}
                        {delivery.changed.length > 0 &&
                          t(replace ? 'renamed' : 'kept', { files: delivery.changed.join(', ') })}
                      </Text>
                    ))}
                  </details>
                )}
              </div>
            );
          },
        )}
        <Refusal error={error} />
      </Stack>
      {withdrawing && (
        <ConfirmDialog
          title={t('withdrawThis', { path: withdrawing.path })}
          what={t('withdrawWhat')}
          does={t('withdraw')}
          act={() => withdraw({ course, handOut: withdrawing.id })}
          onClose={() => setWithdrawing(undefined)}
          onDone={onChanged}
        />
      )}
    </Section>
  );
}

import { Button, Group, List, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ConfirmOffMutation, NodeFailureQuery, ReleaseNodeMutation } from '@/graphql/node';
import { useErrorText } from '@/i18n/use-error-text';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { notifyOutcome } from '@/parts/notify';
import { Section } from '@/parts/section';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 3_000;
/** Nothing proves yet that it is off: an administrator may confirm it. */
const UNPROVEN = ['suspect', 'confirmed', 'fencing'];

/** Of a node that fell silent: what is known, what is done about it, and what only a person can add. */
export function FailurePanel({ node, mayAct }: { node: string; mayAct: boolean }) {
  const t = useTranslations('failure');
  const translate = useErrorText();
  const moment = useMoment();
  const { data, refresh } = usePolledQuery({ query: NodeFailureQuery, variables: { node } }, REFRESH_MS);
  const [isConfirming, setConfirming] = useState(false);
  const [, confirmOff] = useMutation(ConfirmOffMutation);
  const [{ fetching }, release] = useMutation(ReleaseNodeMutation);
  const failure = data?.nodeFailure;
  if (!failure || failure.phase === 'well') return null;
  const { phase, reason, reasonText, since, heldUntil, evidence } = failure;
  const letIn = () => notifyOutcome(release({ node }), t('notReleased')).then(refresh);
  return (
    <Section title={t('title')}>
      <Stack gap="xs" align="flex-start">
        <Text size="sm">
          <b>{t.has(`phases.${phase}`) ? t(`phases.${phase}`) : phase}</b> · {moment(since)}
          {heldUntil && ` · ${t('until', { at: moment(heldUntil) })}`}
        </Text>
        <Text size="sm">{translate(reasonText ?? reason)}</Text>
        {evidence.length > 0 && (
          <details>
            <summary>{t('evidence', { count: evidence.length })}</summary>
            <List size="sm" mt={4}>
              {evidence.map(({ at, by, says, saysText }) => (
                <List.Item key={`${at} ${by} ${says}`}>
                  {moment(at)} · {by}: {translate(saysText ?? says)}
                </List.Item>
              ))}
            </List>
          </details>
        )}
        {mayAct && (
          <Group>
            {UNPROVEN.includes(phase) && (
              <Button size="xs" color="red" variant="light" onClick={() => setConfirming(true)}>
                {t('confirm')}
              </Button>
            )}
            {phase === 'held-out' && (
              <Button size="xs" variant="light" loading={fetching} onClick={letIn}>
                {t('release')}
              </Button>
            )}
          </Group>
        )}
      </Stack>
      {isConfirming && (
        <ConfirmDialog
          title={t('confirmTitle', { node })}
          what={t('confirmWhat', { node })}
          does={t('confirm')}
          act={() => confirmOff({ node })}
          onClose={() => setConfirming(false)}
          onDone={refresh}
        />
      )}
    </Section>
  );
}

'use client';
import { Checkbox, Group, Radio, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useEffect, useState } from 'react';
import { useMutation } from 'urql';
import { DiagnoseMutation, FailureModeQuery, SetFailureModeMutation } from '@/graphql/node-settings';
import { useErrorText } from '@/i18n/use-error-text';
import { Awaited } from '@/parts/awaited';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { Tag } from '@/parts/tag';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useWords } from '@/parts/use-words';

const STATUSES = { failed: 'red', warning: 'orange', ok: 'teal' } as const;
const FAILURE_MODES = ['off', 'manual', 'automatic'];

/** The findings of `drvs doctor`, and what happens when a node fails. */
export default function HealthPanel(): ReactNode {
  const t = useTranslations('nodes.health');
  const [{ data, error, fetching }, diagnose] = useMutation(DiagnoseMutation);
  const translate = useErrorText();
  const { named } = useWords();
  const [asksMove, setAsksMove] = useState(false);
  const [showsAll, setShowsAll] = useInputState(false);
  useEffect(() => void diagnose({}), [diagnose]);
  const findings = Object.entries(STATUSES).flatMap(([status, color]) =>
    (data?.diagnose.findings ?? [])
      .filter((each) => each.status === status)
      .map((each) => ({ ...each, color })),
  );
  const problems = findings.filter(({ status }) => status !== 'ok');
  const shown = showsAll ? findings : problems;
  return (
    <Stack>
      <Section
        title={t('title')}
        aside={
          <Group gap="xs">
            <SmallButton onClick={() => setAsksMove(true)}>{t('move')}</SmallButton>
            <SmallButton loading={fetching} onClick={() => diagnose({})}>
              {t('again')}
            </SmallButton>
          </Group>
        }
      >
        {!data ? (
          <Awaited error={error} height={120} />
        ) : (
          <Group justify="space-between" mb="xs">
            <Text size="sm" role="status">
              {t('summary', { problems: problems.length, all: findings.length })}
            </Text>
            <Checkbox label={t('showAll')} checked={showsAll} onChange={setShowsAll} />
          </Group>
        )}
        {shown.length > 0 && (
          <Table heads={[t('status'), t('subject'), t('finding'), t('remedy')]}>
            {shown.map(({ check, subject, status, color, detail, remedy, detailText, remedyText }) => (
              <tr key={`${subject}/${check}/${detail}`}>
                <td>
                  <Tag color={color}>{t(`statuses.${status}`)}</Tag>
                </td>
                <th scope="row">
                  {subject === 'cluster' ? t('cluster') : subject}
                  <Note>{named(`checks.${check}`, check)}</Note>
                </th>
                <td style={{ overflowWrap: 'anywhere' }}>{translate(detailText ?? detail)}</td>
                <td style={{ overflowWrap: 'anywhere' }}>{translate(remedyText ?? remedy ?? '')}</td>
              </tr>
            ))}
          </Table>
        )}
      </Section>
      {asksMove && (
        <FormDialog
          title={t('move')}
          what={t('moveHint')}
          does={t('move')}
          act={({ text }) => {
            setShowsAll(true);
            return diagnose({ moveIn: text('tenant') });
          }}
          onClose={() => setAsksMove(false)}
        >
          <TextInput name="tenant" label={t('moveIn')} required data-autofocus />
        </FormDialog>
      )}
      <FailureMode />
    </Stack>
  );
}

function FailureMode(): ReactNode {
  const t = useTranslations('nodes.failureMode');
  const tConfirm = useTranslations('confirm');
  const { data, refresh } = usePolledQuery({ query: FailureModeQuery });
  const [, setMode] = useMutation(SetFailureModeMutation);
  const [isEditing, setEditing] = useState(false);
  if (!data) return null;
  return (
    <Section
      title={t('title')}
      aside={<SmallButton onClick={() => setEditing(true)}>{tConfirm('edit')}</SmallButton>}
    >
      <Text size="sm">{t(`modes.${data.failureMode}`)}</Text>
      {isEditing && (
        <FormDialog
          title={t('title')}
          act={({ text }) => setMode({ mode: text('mode') })}
          onClose={() => {
            setEditing(false);
            refresh();
          }}
        >
          {FAILURE_MODES.map((mode) => (
            <Radio
              key={mode}
              name="mode"
              value={mode}
              label={t(`modes.${mode}`)}
              defaultChecked={mode === data.failureMode}
            />
          ))}
        </FormDialog>
      )}
    </Section>
  );
}

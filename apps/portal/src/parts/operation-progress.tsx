'use client';
import { type Localizable } from '@drvs/contracts/localizable';
import { Alert, CloseButton, Group, Paper, Progress, Stack, Text } from '@mantine/core';
import { IconCircleCheck, IconCircleDashed, IconCircleX, IconLoader2 } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useSubscription } from 'urql';
import { OperationSubscription } from '@/graphql/operations';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from './amounts';
import { ErrorText } from './error-text';
import { toApiError } from './errors';
import { OperationActions } from './operation-actions';
import { Refusal } from './refusal';
import { Strong } from './small';
import { StateBadge } from './state-badge';
import { useMoment } from './use-moment';

const ENDED = ['succeeded', 'failed', 'cancelled', 'compensated'];

const STEP_ICONS: Record<string, typeof IconCircleCheck> = {
  succeeded: IconCircleCheck,
  running: IconLoader2,
  failed: IconCircleX,
};

/** What a migration returns, as the operation's result holds it. */
interface Moved {
  from: string;
  to: string;
  bytes: number;
  pauseMs: number;
}

function movedOf(result: string | null | undefined): Moved | null {
  if (!result) return null;
  const value = JSON.parse(result) as Partial<Moved>;
  return typeof value?.pauseMs === 'number' && typeof value.bytes === 'number' ? (value as Moved) : null;
}

/** An operation as it goes on: its steps, and in the end what came of it. */
export function OperationProgress({ id, onClose }: { id: string; onClose?: () => void }) {
  const t = useTranslations('operation');
  const { bytes, duration } = useAmounts();
  const moment = useMoment();
  const translate = useErrorText();
  const [{ data, error }] = useSubscription({ query: OperationSubscription, variables: { id } });
  const operation = data?.operation;
  if (!operation) {
    return (
      <Paper className="card" p="md" radius="md" role="status">
        <Text size="sm">{error ? <ErrorText error={toApiError(error)} /> : t('waiting')}</Text>
      </Paper>
    );
  }
  const hasEnded = ENDED.includes(operation.state);
  const moved = movedOf(operation.result);
  const {
    warnings = [],
    warningTexts = warnings,
    undo,
  }: { warnings?: string[]; warningTexts?: Localizable[]; undo?: { keptUntil?: string } } = JSON.parse(
    operation.result || 'null',
  ) ?? {};
  return (
    <Paper
      className="card"
      p="md"
      radius="md"
      role="status"
      aria-label={t('label')}
      data-state={operation.state}
    >
      <Stack gap="xs">
        <Group justify="space-between">
          <Group gap="sm">
            <Strong>
              {t.has(`kinds.${operation.kind}`) ? t(`kinds.${operation.kind}`) : operation.kind}
            </Strong>
            <StateBadge state={operation.state} />
          </Group>
          <OperationActions operation={operation} />
          {onClose && hasEnded && <CloseButton onClick={onClose} aria-label={t('close')} />}
        </Group>
        <Progress
          value={operation.state === 'succeeded' ? 100 : operation.progress * 100}
          animated={!hasEnded}
          color={operation.state === 'failed' ? 'red' : undefined}
          aria-label={t('progress', { percent: Math.round(operation.progress * 100) })}
        />
        <Stack gap={2}>
          {operation.steps.map((step) => {
            const Icon = STEP_ICONS[step.state] ?? IconCircleDashed;
            return (
              <Group key={step.name} gap={6} wrap="nowrap" align="flex-start">
                <Icon size={16} aria-hidden style={{ flex: 'none', marginTop: 2 }} />
                <Text size="xs">
                  {translate(step.nameText ?? step.name)}
                  {step.error &&
                    step.error !== operation.error?.message &&
                    ` – ${translate(step.errorText ?? step.error)}`}
                </Text>
              </Group>
            );
          })}
        </Stack>
        {moved && operation.state === 'succeeded' && (
          <Alert color="teal">
            {t('moved', {
              from: moved.from,
              to: moved.to,
              bytes: bytes(moved.bytes),
              pause: duration(Math.max(1, moved.pauseMs)),
            })}
          </Alert>
        )}
        {undo?.keptUntil && <Alert color="teal">{t('undoRestore', { until: moment(undo.keptUntil) })}</Alert>}
        {warningTexts.map(translate).map((warning) => (
          <Alert key={warning} color="yellow">
            {warning}
          </Alert>
        ))}
        {operation.error && <Refusal error={operation.error} />}
      </Stack>
    </Paper>
  );
}

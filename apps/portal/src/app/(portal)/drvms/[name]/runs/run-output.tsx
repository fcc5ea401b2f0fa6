'use client';
import { Button, Group, Paper, Stack, Text } from '@mantine/core';
import { IconDownload } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation, useQuery } from 'urql';
import type { RunsQuery } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { DeleteRunOutputMutation, RunOutputQuery } from '@/graphql/runs';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Heading } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import OutputPanel from '../output-panel';
import { OutputText } from '../output-text';

type Run = RunsQuery['runs']['nodes'][number];

interface OutputProps {
  drvm: string;
  run: Run;
  onDeleted: () => void;
}

/** More takes long to render; the download has all. */
const SHOWN_CHARACTERS = 256 * 1024;

export function RunResult({ run: { state, exitCode, signal, cause } }: { run: Run }) {
  const t = useTranslations('runs');
  const tOutput = useTranslations('output');
  if (state === 'running') return <Tag color="blue">{t('running')}</Tag>;
  if (state === 'suspended') return <Tag color="gray">{t('suspended')}</Tag>;
  if (state !== 'exited') return <Tag color="red">{t(state === 'stopped' ? 'stopped' : 'lost')}</Tag>;
  if (cause === 'out-of-memory') return <Tag color="red">{t('outOfMemory')}</Tag>;
  return (
    <Tag color={exitCode === 0 ? 'teal' : 'orange'}>
      {signal ? tOutput('signalled', { signal }) : tOutput('exited', { code: exitCode ?? 0 })}
    </Tag>
  );
}

/** A running program's output comes from the DRVM, and any other's from the history. */
export function RunOutput(props: OutputProps) {
  const { drvm, run } = props;
  if (run.state !== 'running') return <SavedOutput key={`${run.outputBytes} ${run.lostBytes}`} {...props} />;
  return (
    <>
      <OutputPanel drvm={drvm} pid={run.pid} command={run.command} />
      <OutputActions {...props} />
    </>
  );
}

function OutputActions({ drvm, run: { number, state, outputBytes, lostBytes }, onDeleted }: OutputProps) {
  const t = useTranslations('runs');
  const mayUse = allows(useDrvmAccess(drvm), 'use');
  const [, deleteOutput] = useMutation(DeleteRunOutputMutation);
  const [isDeleting, setDeleting] = useState(false);
  if (state !== 'running' && lostBytes === outputBytes) return null;
  return (
    <Group gap="xs" justify="flex-end">
      <ActionButton
        icon={IconDownload}
        variant="light"
        component="a"
        href={`${BASE_PATH}/api/v1/drvms/${drvm}/runs/${number}/output`}
        download
      >
        {t('download')}
      </ActionButton>
      {mayUse && (
        <Button variant="default" onClick={() => setDeleting(true)}>
          {t('deleteOutput')}
        </Button>
      )}
      {isDeleting && (
        <ConfirmDialog
          title={t('deleteTitle', { number })}
          what={t('deleteWhat')}
          does={t('deleteOutput')}
          act={() => deleteOutput({ drvm, run: number })}
          onClose={() => setDeleting(false)}
          onDone={onDeleted}
        />
      )}
    </Group>
  );
}

function SavedOutput({ drvm, run, onDeleted }: OutputProps) {
  const t = useTranslations('runs');
  const tOutput = useTranslations('output');
  const { bytes } = useAmounts();
  const translate = useErrorText();
  const { number, command, state, reason, cause, outputBytes, lostBytes } = run;
  const [{ data, error }, ask] = useQuery({
    query: RunOutputQuery,
    variables: { drvm, run: number },
    requestPolicy: 'network-only',
  });
  const title = t('outputOf', { number });
  const isCutOff = state === 'stopped' || state === 'lost';
  // The reason of a failure has no id, so the catalog translates its cause.
  const why = cause && translate(cause) !== cause ? cause : reason;
  const notes = [
    isCutOff ? t(state === 'stopped' ? 'stoppedNote' : 'lostNote') : why && translate(why),
    lostBytes > 0 && t('partlyKept', { kept: bytes(outputBytes - lostBytes), all: bytes(outputBytes) }),
    data && data.runOutput.length > SHOWN_CHARACTERS && t('partlyShown'),
  ];
  return (
    <Paper className="card" p="md" radius="md" component="section">
      <Stack gap="xs">
        <Group justify="space-between">
          <Heading>{title}</Heading>
          {data && <OutputActions drvm={drvm} run={run} onDeleted={onDeleted} />}
        </Group>
        <Text ff="monospace" size="sm" c="dimmed" style={{ overflowWrap: 'anywhere' }}>
          {command}
        </Text>
        {notes.some(Boolean) && <Text size="sm">{notes.filter(Boolean).join(' ')}</Text>}
        {data ? (
          <OutputText
            text={data.runOutput.slice(-SHOWN_CHARACTERS)}
            label={title}
            placeholder={outputBytes === 0 && state === 'exited' ? tOutput('nothing') : t('nothingKept')}
            isFollowing
          />
        ) : (
          <Awaited error={error} onRetry={() => ask()} height={80} />
        )}
      </Stack>
    </Paper>
  );
}

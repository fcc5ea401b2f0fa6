'use client';
import { type Localizable } from '@drvs/contracts/localizable';
import { ActionIcon, Group, Text, UnstyledButton } from '@mantine/core';
import { IconArrowsExchange, IconX } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { memo, type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import type { ProcessFieldsFragment as Process } from '@/gen/graphql';
import { KillProcessMutation } from '@/graphql/drvm';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { ActionButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { notifyDone } from '@/parts/notify';
import { Detail } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Table } from '@/parts/table';
import { DRAGGED_PROCESS } from './dragged-process';
import { isProgram } from './is-program';

const CheckpointNote = dynamic(() => import('./checkpoint-note'), { ssr: false });

const FIELDS = ['pid', 'node', 'state', 'cpuMs', 'memoryBytes', 'command', 'pinned'] as const;

interface TableProps {
  drvm: string;
  processes: Process[];
  chosenPid: number | null;
  /** Those that something is to be done with together. */
  marked: readonly Process[];
  mayChange: boolean;
  /** The viewer may, and the DRVM's kind of DVOS can. */
  mayMigrate: boolean;
  onChoose: (pid: number) => void;
  onMark: (process: Process, isMarked: boolean) => void;
  onMigrate: (pid: number) => void;
  /** From which node a process is dragged; null when it is let go. */
  onDragged: (from: string | null) => void;
}

/** Processes of the DRVM whatever their node. */
export function ProcessTable({ processes, chosenPid, marked, ...shared }: TableProps) {
  const { drvm, mayChange, mayMigrate } = shared;
  const t = useTranslations('processes');
  const [, kill] = useMutation(KillProcessMutation);
  const [ending, setEnding] = useState<Process>();

  return (
    <div className="scrolled">
      <Table
        hasHover
        minWidth={640}
        heads={[
          mayMigrate ? t('mark') : null,
          t('pid'),
          t('command'),
          t('node'),
          t('state'),
          t('cpu'),
          t('memory'),
          mayChange ? t('actions') : null,
        ]}
      >
        {processes.map((process) => (
          <Row
            key={process.pid}
            {...shared}
            process={process}
            isChosen={process.pid === chosenPid}
            isMarked={marked.some(({ pid }) => pid === process.pid)}
            onEnd={setEnding}
          />
        ))}
      </Table>
      {ending && (
        <ConfirmDialog
          title={t('killThis', { pid: ending.pid })}
          what={ending.account ? t('killWhatOf', { account: ending.account }) : t('killWhat')}
          does={t('kill')}
          act={() => kill({ drvm, pid: ending.pid, signal: 'SIGTERM' })}
          onClose={() => setEnding(undefined)}
          onDone={() => notifyDone(t('killed', { pid: ending.pid }))}
        >
          <Text size="sm" ff="monospace" lineClamp={4} style={{ overflowWrap: 'anywhere' }}>
            {ending.command}
          </Text>
        </ConfirmDialog>
      )}
    </div>
  );
}

interface RowProps
  extends Pick<
    TableProps,
    'drvm' | 'mayChange' | 'mayMigrate' | 'onChoose' | 'onMark' | 'onMigrate' | 'onDragged'
  > {
  process: Process;
  isChosen: boolean;
  isMarked: boolean;
  onEnd: (process: Process) => void;
}

/** What is done by its buttons is the same for as long as the table stands. */
const isSame = (before: RowProps, after: RowProps): boolean =>
  before.isChosen === after.isChosen &&
  before.isMarked === after.isMarked &&
  before.mayChange === after.mayChange &&
  before.mayMigrate === after.mayMigrate &&
  before.process.checkpoints?.lastAt === after.process.checkpoints?.lastAt &&
  before.process.checkpoints?.failure === after.process.checkpoints?.failure &&
  before.process.checkpoints?.held === after.process.checkpoints?.held &&
  FIELDS.every((field) => before.process[field] === after.process[field]);

/** Drawn again only when something of its process has changed: of many, most sleep. */
const Row = memo(function Row({
  drvm,
  process,
  isChosen,
  isMarked,
  mayChange,
  mayMigrate,
  onChoose,
  onMark,
  onMigrate,
  onDragged,
  onEnd,
}: RowProps) {
  const t = useTranslations('processes');
  const { bytes, duration } = useAmounts();
  return (
    <tr
      data-pid={process.pid}
      draggable={mayMigrate}
      onDragStart={(event) => {
        event.dataTransfer.setData(DRAGGED_PROCESS, String(process.pid));
        event.dataTransfer.effectAllowed = 'move';
        onDragged(process.node);
      }}
      onDragEnd={() => onDragged(null)}
      style={{
        background: isChosen ? 'var(--mantine-primary-color-light)' : undefined,
      }}
    >
      {mayMigrate && (
        <td>
          <input
            type="checkbox"
            className="mark"
            checked={isMarked}
            onChange={(event) => onMark(process, event.currentTarget.checked)}
            aria-label={t('markThis', { pid: process.pid })}
          />
        </td>
      )}
      <td className="numeric">{process.pid}</td>
      <td style={{ maxWidth: 320 }}>
        <UnstyledButton
          onClick={() => onChoose(process.pid)}
          onKeyDown={(event) => {
            if (event.key !== 'm' || !mayMigrate || event.ctrlKey || event.metaKey || event.altKey) return;
            event.stopPropagation();
            onMigrate(process.pid);
          }}
          aria-keyshortcuts={mayMigrate ? 'm' : undefined}
          aria-pressed={isChosen}
          title={process.command}
          display="block"
          maw="100%"
        >
          <Text size="sm" ff="monospace" truncate maw={300}>
            {process.command}
          </Text>
        </UnstyledButton>
      </td>
      <td>{process.node}</td>
      <td>
        <StateBadge state={process.state} size="xs" />
        {process.pinned && <PinnedNote text={process.pinnedText ?? process.pinned} />}
        {process.checkpoints && (
          <CheckpointNote {...process.checkpoints} drvm={drvm} pid={process.pid} mayChange={mayChange} />
        )}
      </td>
      <td className="figure">{duration(process.cpuMs)}</td>
      <td className="figure">{bytes(process.memoryBytes)}</td>
      {mayChange && (
        <td>
          <Group gap={4} wrap="nowrap">
            {mayMigrate && (
              <ActionButton
                icon={IconArrowsExchange}
                iconSize={14}
                size="compact-xs"
                variant="light"
                onClick={() => onMigrate(process.pid)}
                aria-label={t('migrateThis', { pid: process.pid })}
              >
                {t('migrate')}
              </ActionButton>
            )}
            {isProgram(process) && (
              <ActionIcon
                size="md"
                variant="subtle"
                color="red"
                onClick={() => onEnd(process)}
                title={t('kill')}
                aria-label={t('killThis', { pid: process.pid })}
              >
                <IconX size={16} aria-hidden />
              </ActionIcon>
            )}
          </Group>
        </td>
      )}
    </tr>
  );
}, isSame);

function PinnedNote({ text }: { text: Localizable }): ReactNode {
  const t = useTranslations('processes');
  const translate = useErrorText();
  const reason = translate(text);
  return (
    <Detail miw={100} maw={260} title={reason} style={{ overflowWrap: 'anywhere' }}>
      {t('pinned', { reason })}
    </Detail>
  );
}

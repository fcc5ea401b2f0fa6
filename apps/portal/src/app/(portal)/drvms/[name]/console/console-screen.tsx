'use client';
import { Button, Group, Skeleton, Stack, Switch, Text, Title, useComputedColorScheme } from '@mantine/core';
import { IconExternalLink, IconPhoneOff, IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useSearchParams } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { type KeyboardEvent, useState } from 'react';
import { useMutation } from 'urql';
import { CloseConsoleMutation, ConsolesQuery, OpenConsoleMutation } from '@/graphql/console';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import Link from '@/parts/link';
import { notifyFailure } from '@/parts/notify';
import { Note } from '@/parts/small';
import { useKept } from '@/parts/use-kept';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import { useKiosk, useKioskHref } from '@/shell/kiosk';
import { isSuspension } from '../../../../../parts/errors';
import { Waking } from '../../../../../parts/start-progress';
import { type Drvm, FoundDrvm } from '../found-drvm';
import styles from './console.module.css';
import type { ConsoleState } from './console-socket';

const REFRESH_MS = 3_000;
/** The parameter of the address that names the console to show first. */
const CONSOLE = 'console';
/** The terminal is a third of what a page may load: it comes with the first console. */
const TerminalView = dynamic(() => import('./terminal-view'), {
  ssr: false,
  loading: () => <Skeleton h={420} />,
});

export function ConsoleScreen({ name, id }: { name: string; id: string | null }) {
  return (
    <FoundDrvm name={name} id={id} tab="console">
      {(drvm) => <Consoles found={drvm} />}
    </FoundDrvm>
  );
}

function Consoles({ found }: { found: Drvm }) {
  const { id: drvm, name, tenant: department, onDemand: isOnDemand } = found;
  const t = useTranslations('console');
  const mayUse = allows(useDrvmAccess(drvm), 'use');
  const isDark = useComputedColorScheme('light') === 'dark';
  const { data, error, refresh } = usePolledQuery({ query: ConsolesQuery, variables: { drvm } }, REFRESH_MS);
  const isAlone = useKiosk();
  const alone = useKioskHref(true);
  const asked = useSearchParams().get(CONSOLE);
  const [chosen, setChosen] = useState(asked === null ? null : Number(asked));
  const [state, setState] = useState<ConsoleState>({ kind: 'connecting' });
  const [{ fetching: isOpening }, open] = useMutation(OpenConsoleMutation);
  const [, close] = useMutation(CloseConsoleMutation);
  const [reading, setReading] = useKept('drvs.console.read');
  const [closed, setClosed] = useState<number>();
  const [isWaking, setWaking] = useState(false);
  if (isSuspension(error))
    return (
      <Stack align="flex-start">
        <Text role="status">{t('suspended')}</Text>
        {isWaking ? (
          <Waking
            drvm={drvm}
            onReady={() => {
              setWaking(false);
              refresh();
            }}
          />
        ) : (
          <Button onClick={() => setWaking(true)}>{t('resume')}</Button>
        )}
      </Stack>
    );
  // A stopped DRVM cannot list its consoles, but one on demand is started by opening the first.
  const consoles = data?.consoles ?? (isOnDemand && error ? [] : null);
  if (!consoles) return <Awaited error={error} onRetry={refresh} height={420} />;

  // One that has ended stays until another is chosen: its last words are on it.
  const numbers = consoles.map(({ console }) => console);
  if (chosen !== null && !numbers.includes(chosen)) numbers.push(chosen);
  const commandOf = (number: number) =>
    consoles.find(({ console }) => console === number)?.command || t('shell');
  const choose = (number: number | null) => {
    if (number === chosen) return;
    setState({ kind: 'connecting' });
    setChosen(number);
  };
  const openOne = async () => {
    const { data: response, error: refusal } = await open({ drvm });
    if (refusal) notifyFailure(t('openFailed'), refusal);
    else choose(response?.openConsole.console ?? null);
    refresh();
  };
  const moveByKey = (event: KeyboardEvent<HTMLElement>) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (step === undefined) return;
    const tabs = [...event.currentTarget.querySelectorAll<HTMLElement>('[role=tab]')];
    tabs.at((tabs.indexOf(event.target as HTMLElement) + step) % tabs.length)?.focus();
  };

  return (
    <Stack gap="md">
      <Group justify="space-between">
        <div>
          <Title order={isAlone ? 1 : 2} fz={18}>
            {t('title', { name })}
          </Title>
          <Note>{t('of', { department })}</Note>
        </div>
        <Group>
          <Switch
            size="sm"
            label={t('read')}
            checked={reading === 'yes'}
            onChange={(event) => setReading(event.currentTarget.checked ? 'yes' : '')}
          />
          {!isAlone && (
            <ActionButton
              icon={IconExternalLink}
              variant="default"
              component={Link}
              href={`${alone}${chosen === null ? '' : `&${CONSOLE}=${chosen}`}`}
              target="_blank"
            >
              {t('popOut')}
            </ActionButton>
          )}
          {mayUse && (
            <ActionButton icon={IconPlus} loading={isOpening} onClick={openOne}>
              {t('open')}
            </ActionButton>
          )}
        </Group>
      </Group>
      {numbers.length === 0 ? (
        <Text>{t('none')}</Text>
      ) : (
        <Group justify="space-between">
          <div role="tablist" aria-label={t('consoles')} className={styles.tabs} onKeyDown={moveByKey}>
            {numbers.map((number) => (
              <button
                key={number}
                type="button"
                role="tab"
                className={styles.tab}
                aria-selected={number === chosen}
                tabIndex={number === (chosen ?? numbers[0]) ? 0 : -1}
                disabled={!mayUse}
                onClick={() => choose(number)}
              >
                {t('tab', { number, command: commandOf(number) })}
              </button>
            ))}
          </div>
          {chosen !== null && state.kind !== 'ended' && (
            <ActionButton icon={IconPhoneOff} variant="default" onClick={() => setClosed(chosen)}>
              {t('hangUp')}
            </ActionButton>
          )}
          {closed !== undefined && (
            <ConfirmDialog
              title={t('tab', { number: closed, command: commandOf(closed) })}
              what={t('hangUpWhat')}
              does={t('hangUp')}
              act={() => close({ drvm, console: closed })}
              onClose={() => setClosed(undefined)}
              onDone={refresh}
            />
          )}
        </Group>
      )}
      {chosen !== null && (
        <>
          <Text size="sm" role="status" data-state={state.kind}>
            {stateWords(t, state)}
          </Text>
          <TerminalView
            key={chosen}
            drvm={drvm}
            console={chosen}
            label={t('tab', { number: chosen, command: commandOf(chosen) })}
            isDark={isDark}
            isRead={reading === 'yes'}
            onState={setState}
          />
        </>
      )}
    </Stack>
  );
}

function stateWords(t: ReturnType<typeof useTranslations<'console'>>, state: ConsoleState): string {
  if (state.kind === 'failed') return t('failed');
  if (state.kind !== 'ended') return t(state.kind);
  return state.how === null ? t('gone') : t('ended', { code: state.how.exitCode });
}

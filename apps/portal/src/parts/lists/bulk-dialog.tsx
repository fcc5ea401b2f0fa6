'use client';
import { Button, Group, Progress, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { type CombinedError, useClient } from 'urql';
import { failureOf } from '@/graphql/operation-failure';
import { Dialog } from '../dialog';
import type { ApiError } from '../errors';
import { DialogButtons, Form } from '../form';
import { Detail, Strong } from '../small';
import { Table } from '../table';
import { useErrorWords } from '../use-error-words';
import { type Begun, type BulkProgress, runBulk } from './run-bulk';

const MAX_NAMES_SHOWN = 30;

/** Confirms an action on several items, runs it, and lists each failure. */
export function BulkDialog<Item extends { id: string; name: string }>({
  items: selected,
  title,
  what,
  does,
  isIrreversible = false,
  begin,
  children,
  onClose,
}: {
  items: readonly Item[];
  title: (count: number) => string;
  what: string;
  does: string;
  /** The user types the number of items first. */
  isIrreversible?: boolean;
  begin: (item: Item) => Promise<Begun<CombinedError>>;
  /** Fields of the action. */
  children?: ReactNode;
  /** @param failed null if nothing was run */
  onClose: (failed: Item[] | null) => void;
}) {
  const t = useTranslations('lists');
  const tStates = useTranslations('states');
  const client = useClient();
  const inWords = useErrorWords();
  // The list behind the dialog goes on changing; the action is for what the user was shown.
  const [items, setItems] = useState(selected);
  const [typed, setTyped] = useInputState('');
  const [progress, setProgress] = useState<BulkProgress<Item, CombinedError | ApiError> | null>(null);
  const stop = useRef<AbortController>(null);
  useEffect(() => () => stop.current?.abort(), []);

  const run = (some: readonly Item[]) => {
    stop.current = new AbortController();
    const { signal } = stop.current;
    setItems(some);
    void runBulk<Item, CombinedError | ApiError>(some, {
      begin,
      failureOf: (id) => failureOf(client, id, (state) => tStates(state), signal),
      onProgress: setProgress,
      signal,
    });
  };
  const failed = progress?.failures.map(({ item }) => item) ?? null;
  const close = () => onClose(failed);

  if (progress === null) {
    const names = items.slice(0, MAX_NAMES_SHOWN).map(({ name }) => name);
    const isConfirmed = !isIrreversible || typed.trim() === String(items.length);
    return (
      <Dialog title={title(items.length)} onClose={close} size="lg">
        <Form onSubmit={() => isConfirmed && run(items)}>
          <Strong>{t('names', { names: names.join(', '), more: items.length - names.length })}</Strong>
          <Text size="sm">{what}</Text>
          {children}
          {isIrreversible && (
            <TextInput
              label={t('typeCount', { count: String(items.length) })}
              inputMode="numeric"
              value={typed}
              onChange={setTyped}
              data-autofocus
            />
          )}
          <DialogButtons
            onClose={close}
            type="submit"
            color={isIrreversible ? 'red' : undefined}
            disabled={!isConfirmed}
          >
            {does}
          </DialogButtons>
        </Form>
      </Dialog>
    );
  }
  const { sent, succeeded, failures } = progress;
  const ended = succeeded + failures.length;
  const isSending = sent < items.length;
  return (
    <Dialog title={title(items.length)} onClose={close} size="lg" closeOnClickOutside={false}>
      <Stack>
        <Progress
          value={(100 * ended) / items.length}
          animated={ended < items.length}
          aria-label={t('progress')}
        />
        <Text size="sm" role="status">
          {t('outcome', { succeeded, all: items.length, failed: failures.length })}{' '}
          {ended < items.length && t(isSending ? 'sending' : 'continues')}
        </Text>
        {failures.length > 0 && (
          <Table heads={[t('name'), t('reason')]}>
            {failures.map(({ item, error }) => {
              const { title: reason, more } = inWords(error);
              return (
                <tr key={item.id}>
                  <th scope="row">{item.name}</th>
                  <td>
                    {reason}
                    <Detail>{more.join(' ')}</Detail>
                  </td>
                </tr>
              );
            })}
          </Table>
        )}
        <Group justify="flex-end">
          {ended === items.length && failed?.length ? (
            <Button variant="default" onClick={() => run(failed)}>
              {t('retry')}
            </Button>
          ) : null}
          <Button onClick={close}>{t(isSending ? 'stopSending' : 'done')}</Button>
        </Group>
      </Stack>
    </Dialog>
  );
}

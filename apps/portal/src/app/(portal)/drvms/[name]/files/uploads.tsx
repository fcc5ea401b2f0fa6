import { Button, Group, List, Paper, Progress, Stack, Text } from '@mantine/core';
import { useWindowEvent } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { type ReactNode, useRef, useState } from 'react';
import type { CombinedError } from 'urql';
import { useAmounts } from '@/parts/amounts';
import { Refusal } from '@/parts/refusal';
import { type Chosen, topNameOf } from './chosen-files';
import { upload } from './file-requests';
import { within } from './paths';
import { uploadParts } from './upload-parts';

interface Upload {
  id: number;
  path: string;
  bytes: number;
  /** 0 to 1. */
  part: number;
  error: CombinedError | null;
  abort: AbortController;
  /** Set once it has failed or was cancelled: what is not known to have arrived, and how to send that. */
  rest?: { missing: readonly Chosen[]; resume: () => void };
}

const MAX_MISSING_SHOWN = 200;

/** Files on their way into a folder. One that fails stays, with the reason, until it is dismissed. */
export function useUploads(drvm: string, folder: string, onDone: () => void) {
  const [all, setAll] = useState<readonly Upload[]>([]);
  const next = useRef(0);
  const change = (id: number, changes: Partial<Upload>) =>
    setAll((before) => before.map((each) => (each.id === id ? { ...each, ...changes } : each)));
  const drop = (id: number) => setAll((before) => before.filter((each) => each.id !== id));
  useWindowEvent(
    'beforeunload',
    (event) => all.some(({ rest }) => rest === undefined) && event.preventDefault(),
  );

  /** @param chosen one file, or one folder with its contents */
  const sendOne = async (name: string, chosen: readonly Chosen[]): Promise<void> => {
    const id = next.current++;
    const abort = new AbortController();
    const bytes = chosen.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
    setAll((before) => [...before, { id, path: within(folder, name), bytes, part: 0, error: null, abort }]);
    const missing = new Set(chosen.map(({ path }) => path));
    let sent = 0;
    let error: CombinedError | null = null;
    for (const each of uploadParts(chosen)) {
      const onProgress = (part: number) => change(id, { part: (sent + part * each.bytes) / (bytes || 1) });
      error = await upload(drvm, folder, each, { signal: abort.signal, onProgress });
      if (error || abort.signal.aborted) break;
      sent += each.bytes;
      for (const { path } of each.entries) missing.delete(path);
    }
    const rest = chosen.filter(({ path }) => missing.has(path));
    const resume = (): void => {
      drop(id);
      void sendOne(name, rest);
    };
    // A single file that is cancelled leaves nothing behind.
    if (error || (rest.length > 0 && chosen.length > 1))
      change(id, { error, rest: { missing: rest, resume } });
    else drop(id);
    onDone();
  };
  const send = async (chosen: readonly Chosen[]) => {
    // One after another: side by side none would be there sooner.
    for (const name of new Set(chosen.map(topNameOf)))
      await sendOne(
        name,
        chosen.filter((entry) => topNameOf(entry) === name),
      );
  };
  return { all, send, drop };
}

export function Uploads({ all, drop }: Pick<ReturnType<typeof useUploads>, 'all' | 'drop'>) {
  const t = useTranslations('files');
  const { bytes } = useAmounts();
  return all.map(({ id, path, bytes: size, part, error, abort, rest }) => (
    <Paper key={id} className="card" p="sm" radius="md" role="status">
      <Stack gap="xs" style={{ overflowWrap: 'anywhere' }}>
        <Group justify="space-between">
          <Text size="sm">
            {t(error ? 'notSent' : rest ? 'cancelled' : 'sending', { path, size: bytes(size) })}
          </Text>
          <Group gap="xs">
            {rest && (
              <Button size="xs" variant="default" onClick={rest.resume}>
                {t('resume')}
              </Button>
            )}
            <Button size="xs" variant="subtle" color="gray" onClick={() => (rest ? drop(id) : abort.abort())}>
              {t(rest ? 'putAside' : 'cancel')}
            </Button>
          </Group>
        </Group>
        <Refusal error={error ?? undefined} />
        {rest ? (
          <Missing entries={rest.missing} />
        ) : (
          <Progress value={part * 100} aria-label={t('sending', { path, size: bytes(size) })} />
        )}
      </Stack>
    </Paper>
  ));
}

/** The files of a folder that an upload has left out. */
function Missing({ entries }: { entries: readonly Chosen[] }): ReactNode {
  const t = useTranslations('files');
  const paths = entries.filter(({ path, file }) => file && path.includes('/')).map(({ path }) => path);
  if (paths.length === 0) return null;
  return (
    <details>
      <Text component="summary" size="sm">
        {t('missing', { count: paths.length })}
      </Text>
      <List size="sm">
        {paths.slice(0, MAX_MISSING_SHOWN).map((path) => (
          <List.Item key={path}>{path}</List.Item>
        ))}
      </List>
      {paths.length > MAX_MISSING_SHOWN && (
        <Text size="sm">{t('moreMissing', { count: paths.length - MAX_MISSING_SHOWN })}</Text>
      )}
    </details>
  );
}

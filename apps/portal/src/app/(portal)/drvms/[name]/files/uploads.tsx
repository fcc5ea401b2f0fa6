import { Button, Group, Paper, Progress, Stack, Text } from '@mantine/core';
import { useWindowEvent } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useRef, useState } from 'react';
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
}

/** Files on their way into a folder. One that fails stays, with the reason, until it is put aside. */
export function useUploads(drvm: string, folder: string, onDone: () => void) {
  const [all, setAll] = useState<readonly Upload[]>([]);
  const next = useRef(0);
  const change = (id: number, changes: Partial<Upload>) =>
    setAll((before) => before.map((each) => (each.id === id ? { ...each, ...changes } : each)));
  const drop = (id: number) => setAll((before) => before.filter((each) => each.id !== id));
  useWindowEvent(
    'beforeunload',
    (event) => all.some(({ error }) => error === null) && event.preventDefault(),
  );

  /** @param chosen one file, or one folder with its contents */
  const sendOne = async (name: string, chosen: readonly Chosen[]) => {
    const id = next.current++;
    const abort = new AbortController();
    const bytes = chosen.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
    setAll((before) => [...before, { id, path: within(folder, name), bytes, part: 0, error: null, abort }]);
    let sent = 0;
    let error: CombinedError | null = null;
    for (const each of uploadParts(chosen)) {
      const onProgress = (part: number) => change(id, { part: (sent + part * each.bytes) / (bytes || 1) });
      error = await upload(drvm, folder, each, { signal: abort.signal, onProgress });
      if (error || abort.signal.aborted) break;
      sent += each.bytes;
    }
    if (error) change(id, { error });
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
  return all.map(({ id, path, bytes: size, part, error, abort }) => (
    <Paper key={id} className="card" p="sm" radius="md" role="status">
      <Stack gap="xs">
        <Group justify="space-between">
          <Text size="sm" style={{ overflowWrap: 'anywhere' }}>
            {t(error ? 'notSent' : 'sending', { path, size: bytes(size) })}
          </Text>
          <Button
            size="xs"
            variant="subtle"
            color="gray"
            onClick={() => {
              abort.abort();
              drop(id);
            }}
          >
            {t(error ? 'putAside' : 'cancel')}
          </Button>
        </Group>
        {error ? (
          <Refusal error={error} />
        ) : (
          <Progress value={part * 100} aria-label={t('sending', { path, size: bytes(size) })} />
        )}
      </Stack>
    </Paper>
  ));
}

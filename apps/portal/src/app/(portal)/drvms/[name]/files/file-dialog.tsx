'use client';
import { Alert, Button, Group, Image, Stack, Text } from '@mantine/core';
import { useHotkeys } from '@mantine/hooks';
import { IconDownload } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useEffect, useMemo, useState } from 'react';
import { type CombinedError, useClient, useMutation } from 'urql';
import type { TextFileQuery as QueryData } from '@/gen/graphql';
import { SaveTextFileMutation, TextFileQuery } from '@/graphql/files';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Dialog } from '@/parts/dialog';
import { toApiError } from '@/parts/errors';
import { Refusal } from '@/parts/refusal';
import { CodeEditor } from './code-editor';
import { editedText } from './edited-text';
import { contentOf } from './file-requests';
import classes from './files.module.css';
import { nameOf } from './paths';

const RASTER_IMAGE = /\.(png|jpe?g|gif|webp|avif|bmp|ico)$/i;

interface Props {
  drvm: string;
  path: string;
  mayChange: boolean;
  /** Why the file's mode does not let the viewer save it. */
  readOnly?: string;
  onClose: () => void;
}

/** Shows a file as an image or as text. Its content is never parsed as part of this page. */
export default function FileDialog(props: Props) {
  const { drvm, path, onClose } = props;
  if (!RASTER_IMAGE.test(path)) return <TextDialog {...props} />;
  return (
    <Dialog title={nameOf(path)} size="xl" onClose={onClose}>
      <Stack>
        <Picture src={contentOf(drvm, path)} name={nameOf(path)} />
        <Group>
          <Download drvm={drvm} path={path} />
        </Group>
      </Stack>
    </Dialog>
  );
}

function Picture({ src, name }: { src: string; name: string }) {
  const t = useTranslations('files');
  const [isBroken, setBroken] = useState(false);
  if (isBroken) return <Text size="sm">{t('notAnImage')}</Text>;
  return <Image src={src} alt={name} className={classes.picture} onError={() => setBroken(true)} />;
}

function Download({ drvm, path }: { drvm: string; path: string }) {
  const t = useTranslations('files');
  return (
    <ActionButton
      icon={IconDownload}
      variant="default"
      component="a"
      href={contentOf(drvm, path)}
      download={nameOf(path)}
    >
      {t('download')}
    </ActionButton>
  );
}

function TextDialog(props: Props) {
  const { drvm, path, onClose } = props;
  const client = useClient();
  const [attempt, setAttempt] = useState(0);
  const [result, setResult] = useState<{ attempt: number; data?: QueryData; error?: CombinedError }>();
  // Read once: a query that refreshed itself would replace the version on which the edits are based.
  useEffect(() => {
    void client
      .query(TextFileQuery, { drvm, path }, { requestPolicy: 'network-only' })
      .then(({ data, error }) => setResult({ attempt, data, error }));
  }, [client, drvm, path, attempt]);
  const reload = () => setAttempt(attempt + 1);
  if (result?.data)
    return <Editor key={result.attempt} {...props} file={result.data.textFile} onReload={reload} />;
  return (
    <Dialog title={nameOf(path)} size="xl" onClose={onClose}>
      <Awaited error={result?.error} onRetry={reload} height={300} />
    </Dialog>
  );
}

function Editor({
  drvm,
  path,
  mayChange,
  readOnly,
  file,
  onReload,
  onClose,
}: Props & { file: QueryData['textFile']; onReload: () => void }) {
  const t = useTranslations('files');
  const { shown, restore } = useMemo(() => editedText(file.text), [file.text]);
  const [saved, setSaved] = useState({ text: shown, version: file.version });
  const [text, setText] = useState(shown);
  const [{ error, fetching }, saveText] = useMutation(SaveTextFileMutation);
  const name = nameOf(path);
  const isChanged = text !== saved.text;
  const isEditable = mayChange && !readOnly && !!saved.version && restore !== null;
  const isStale = error !== undefined && toApiError(error).code === 'StaleGeneration';

  const save = async () => {
    if (!saved.version || !restore) return;
    const { data } = await saveText({ drvm, path, text: restore(text), version: saved.version });
    if (data) setSaved({ text, version: data.saveTextFile.version });
  };
  useHotkeys([['mod+S', () => isEditable && isChanged && !fetching && save()]], [], true);
  const limit = (): string | null => {
    if (file.encoding === 'binary') return t('binary');
    if (file.isTruncated) return t('truncated');
    if (!mayChange || isEditable) return null;
    if (readOnly) return readOnly;
    if (file.encoding !== 'utf-8') return t('otherEncoding', { encoding: file.encoding });
    return t(restore ? 'notEditable' : 'mixedLineEnds');
  };
  return (
    <Dialog title={name} size="xl" isUnsaved={isChanged} onClose={onClose}>
      <Stack>
        {limit() && <Text size="sm">{limit()}</Text>}
        {/* A data URL has an origin of its own, so its scripts are harmless even when it is opened in a tab. */}
        {/\.svg$/i.test(name) && file.encoding !== 'binary' && !file.isTruncated && (
          <Picture
            key={saved.version}
            src={`data:image/svg+xml;charset=utf-8,${encodeURIComponent(saved.text)}`}
            name={name}
          />
        )}
        {file.encoding !== 'binary' && (
          <CodeEditor
            key={String(isEditable)}
            name={name}
            initial={text}
            isEditable={isEditable}
            onChange={setText}
          />
        )}
        {isStale ? (
          <Alert color="red" role="alert" title={t('changedMeanwhile')}>
            <Group justify="space-between">
              {t('changedHint')}
              <Button size="xs" variant="default" onClick={onReload}>
                {t('reload')}
              </Button>
            </Group>
          </Alert>
        ) : (
          <Refusal error={error} />
        )}
        <Group justify="space-between">
          <Download drvm={drvm} path={path} />
          {isEditable && (
            <Group>
              <Text size="sm" c="dimmed" role="status">
                {!isChanged && saved.version !== file.version && t('saved')}
              </Text>
              <Button onClick={save} loading={fetching} disabled={!isChanged}>
                {t('save')}
              </Button>
            </Group>
          )}
        </Group>
      </Stack>
    </Dialog>
  );
}

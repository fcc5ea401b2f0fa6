import { Button, Checkbox, Group, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import type { CourseFieldsFragment as Course } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { useAmounts } from '@/parts/amounts';
import { Dialog } from '@/parts/dialog';
import { DialogButtons, Form } from '@/parts/form';
import classes from '@/parts/import/table-drop.module.css';
import { Refusal } from '@/parts/refusal';
import { Note, Strong } from '@/parts/small';
import {
  type Chosen,
  droppedFiles,
  pickedFiles,
  pickFolder,
  topNameOf,
} from '../../drvms/[name]/files/chosen-files';
import { ask } from '../../drvms/[name]/files/file-requests';
import { batchOf } from '../../drvms/[name]/files/upload-parts';

/** The API's limits for one hand-out. */
const MAX_FILES = 500;
const MAX_MIB = 32;

interface Props {
  course: Course;
  onClose: () => void;
}

export const urlOf = ({ id }: Course, what: string, query: Record<string, string>): string =>
  `${BASE_PATH}/api/v1/courses/${id}/${what}?${new URLSearchParams(query)}`;

export function FolderField({ value, onChange }: { value: string; onChange: (value: string) => void }) {
  const t = useTranslations('courses');
  return (
    <TextInput
      name="path"
      label={t('folder')}
      pattern="/.*"
      error={!value.startsWith('/') && t('folderWrong')}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
      required
    />
  );
}

/** A folder `tp2` that is handed out to `/home/tp2` is that folder, so its contents go there. */
function withoutTargetFolder(files: readonly Chosen[], target: string): Chosen[] {
  const prefix = `${target.trim().split('/').findLast(Boolean)}/`;
  return files.map((each) =>
    each.path.startsWith(prefix) ? { ...each, path: each.path.slice(prefix.length) } : each,
  );
}

export function HandOutDialog({ course, into = '/home', onClose }: Props & { into?: string }) {
  const t = useTranslations('courses.handOut');
  const { bytes } = useAmounts();
  const [chosen, setChosen] = useState<Chosen[]>([]);
  const [path, setPath] = useState(into);
  const [replace, setReplace] = useInputState(false);
  const [isSending, setSending] = useState(false);
  const [error, setError] = useState<CombinedError>();
  const files = chosen.filter(({ file }) => file !== null);
  const placed = withoutTargetFolder(files, path);
  const size = files.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
  const isTooLarge = files.length > MAX_FILES || size > MAX_MIB * 1024 ** 2;
  const submit = async () => {
    setSending(true);
    const failure = await ask(
      'POST',
      urlOf(course, 'hand-outs', { path: path.trim(), replace: String(replace) }),
      batchOf(placed).body,
    );
    setSending(false);
    if (failure) setError(failure);
    else onClose();
  };
  const pickFiles = () => {
    const input = Object.assign(document.createElement('input'), { type: 'file', multiple: true });
    input.onchange = () => setChosen(pickedFiles([...(input.files ?? [])]));
    input.click();
  };
  return (
    <Dialog title={t('title', { name: course.name })} size="lg" onClose={onClose}>
      <Form onSubmit={submit}>
        <Text size="sm">{t('what')}</Text>
        <Stack
          className={classes.drop}
          gap="xs"
          onDragOver={(event) => event.preventDefault()}
          onDrop={async (event) => {
            event.preventDefault();
            setChosen(await droppedFiles(event.dataTransfer).catch(() => []));
          }}
        >
          <Strong lineClamp={2} role="status">
            {files.length === 0
              ? t('drop')
              : t('chosen', {
                  count: files.length,
                  size: bytes(size),
                  names: [...new Set(files.map(topNameOf))].join(', '),
                })}
          </Strong>
          <Group gap="xs">
            <Button size="xs" variant="default" onClick={pickFiles}>
              {t('chooseFiles')}
            </Button>
            <Button size="xs" variant="default" onClick={() => pickFolder(setChosen)}>
              {t('chooseFolder')}
            </Button>
          </Group>
          <Text size="xs" c={isTooLarge ? 'var(--mantine-color-error)' : 'dimmed'}>
            {t('limits', { files: MAX_FILES, mib: MAX_MIB })}
          </Text>
        </Stack>
        <FolderField value={path} onChange={setPath} />
        {placed[0] && (
          <Note>{t('example', { path: `${path.trim().replace(/\/+$/, '')}/${placed[0].path}` })}</Note>
        )}
        <Checkbox
          label={t('replace')}
          description={t('replaceHint')}
          checked={replace}
          onChange={setReplace}
        />
        <Refusal error={error} />
        <DialogButtons
          onClose={onClose}
          type="submit"
          loading={isSending}
          disabled={files.length === 0 || isTooLarge}
        >
          {t('does')}
        </DialogButtons>
      </Form>
    </Dialog>
  );
}

/** The browser downloads the archive itself, as it is written: it can be larger than a page's memory. */
export function CollectDialog({ course, folder, onClose }: Props & { folder: string }) {
  const t = useTranslations('courses.collect');
  const [path, setPath] = useState(folder);
  const [isStarted, setStarted] = useState(false);
  const submit = () => {
    Object.assign(document.createElement('a'), {
      href: urlOf(course, 'archive', { path: path.trim() }),
      download: '',
    }).click();
    setStarted(true);
  };
  if (isStarted)
    return (
      <Dialog title={t('started')} onClose={onClose}>
        <Stack>
          <Text size="sm">{t('startedHint')}</Text>
          <Group justify="flex-end">
            <Button onClick={onClose}>{t('done')}</Button>
          </Group>
        </Stack>
      </Dialog>
    );
  return (
    <Dialog title={t('title', { name: course.name })} onClose={onClose}>
      <Form onSubmit={submit}>
        <Text size="sm">{t('what')}</Text>
        <FolderField value={path} onChange={setPath} />
        <DialogButtons onClose={onClose} type="submit">
          {t('download')}
        </DialogButtons>
      </Form>
    </Dialog>
  );
}

'use client';
import { Alert, Breadcrumbs, FileButton, Group, Stack, Text } from '@mantine/core';
import { IconDownload, IconFilePlus, IconFolderPlus, IconFolderUp, IconUpload } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { type DragEvent, type MouseEvent, useRef, useState } from 'react';
import { type CombinedError, useClient, useQuery } from 'urql';
import type { FileQuery as Described } from '@/gen/graphql';
import { FileQuery, FilesQuery } from '@/graphql/files';
import { Awaited } from '@/parts/awaited';
import { ActionButton, TextButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { jobHref } from '@/parts/links';
import { WORDS } from '@/parts/lists/use-list';
import { Refusal } from '@/parts/refusal';
import { ScreenHead } from '@/parts/screen-head';
import { useAddress } from '@/parts/use-address';
import { useDvosKinds } from '@/parts/use-dvos-kinds';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import { type Drvm, FoundDrvm } from '../found-drvm';
import { type Chosen, droppedFiles, pickedFiles, pickFolder, topNameOf } from './chosen-files';
import { archiveOf, contentOf, download, downloadFolder, remove } from './file-requests';
import type { FileAction } from './file-row';
import { FileTable } from './file-table';
import classes from './files.module.css';
import { type Entry, shownEntries } from './listing';
import { nameOf, stepsTo } from './paths';
import { ProjectShortcuts } from './project-shortcuts';
import { Uploads, useUploads } from './uploads';
import { useHome } from './use-home';

const REFRESH_MS = 5_000;
const NameDialog = dynamic(() => import('./name-dialog'), { ssr: false });
const FileDialog = dynamic(() => import('./file-dialog'), { ssr: false });
const PermissionsDialog = dynamic(() => import('./permissions-dialog'), { ssr: false });
const ShareDialog = dynamic(() => import('./share-dialog'), { ssr: false });
const SubmitDialog = dynamic(() => import('../jobs/submit-dialog'), { ssr: false });

type Access = Described['file'];
type Asked =
  | { about: 'folder' | 'file' }
  | { about: 'open'; path: string; readOnly?: string }
  | { about: FileAction; file: Entry }
  | { about: 'replace'; files: Chosen[]; names: string[] };

export function FilesScreen({ name, id }: { name: string; id: string | null }) {
  const kinds = useDvosKinds();
  return (
    <FoundDrvm name={name} id={id} tab="files">
      {(drvm) => (
        <Files
          found={drvm}
          isOnDemand={
            drvm.onDemand &&
            (!!drvm.accounts ||
              !kinds.some((kind) => kind.name === drvm.dvos && kind.pooledFiles && !kind.guests))
          }
          root={kinds.find((kind) => kind.name === drvm.dvos)?.filesRoot ?? '/'}
          takesJobs={kinds.some((kind) => kind.name === drvm.dvos && kind.slurmJobs)}
        />
      )}
    </FoundDrvm>
  );
}

function Files({
  found,
  isOnDemand,
  root,
  takesJobs,
}: {
  found: Drvm;
  isOnDemand: boolean;
  root: string;
  takesJobs: boolean;
}) {
  const { id: drvm, name, tenant: department, accounts } = found;
  const isStopped = found.state === 'stopped';
  const t = useTranslations('files');
  const address = useAddress();
  // A search belongs to one folder.
  const choose = (to: { path: string | null }): void => address.choose({ ...to, [WORDS]: null });
  const home = useHome(found);
  const folder = address.written('path') ?? home ?? root;
  const {
    data: listed,
    error,
    fetching,
    refresh,
  } = usePolledQuery(
    { query: FilesQuery, variables: { drvm, path: folder }, requestPolicy: 'network-only' },
    // Listing starts a DRVM on demand, so a page that is left open would undo each stop.
    isOnDemand ? undefined : REFRESH_MS,
  );
  // A listing from before the DRVM stopped says nothing about now.
  const data = isStopped && isOnDemand && fetching ? undefined : listed;
  const [asked, setAsked] = useState<Asked | null>(null);
  const [isOver, setOver] = useState(false);
  const [isUnreadable, setUnreadable] = useState(false);
  const resetPicker = useRef<() => void>(null);
  const client = useClient();
  const uploads = useUploads(drvm, folder, refresh);
  const router = useRouter();
  const [failure, setFailure] = useState<{ title: string; error: CombinedError }>();
  const [checked, setChecked] = useState<string>();
  const mayUse = allows(useDrvmAccess(drvm), 'use');
  const [{ data: described, fetching: isDescribing }] = useQuery({
    query: FileQuery,
    variables: { drvm, path: folder },
    requestPolicy: 'network-only',
    pause: !accounts || !mayUse,
  });
  const here = isDescribing ? undefined : described?.file;
  const mayChange = mayUse && !here?.isReadOnly;
  const files = shownEntries(data?.files ?? []);

  const whyReadOnly = ({ isReadOnly, isOwn, owner }: Access): string | undefined =>
    isReadOnly
      ? t(isOwn ? 'readOnly.own' : owner === 'root' ? 'readOnly.system' : 'readOnly.others', {
          owner: owner ?? '',
        })
      : undefined;
  const offersOf = ({ kind, path, isOwn }: Entry): Record<FileAction, boolean> => ({
    download: kind === 'file',
    downloadZip: kind === 'directory',
    submit: mayUse && takesJobs && kind === 'file',
    share:
      mayChange &&
      accounts === 'personal' &&
      kind === 'directory' &&
      !!isOwn &&
      !path.startsWith('/home/projects/'),
    permissions: mayUse && !!isOwn && kind !== 'symlink',
    rename: mayChange,
    // A manager may remove what a conversion to personal accounts has left write-protected.
    remove: mayChange || (mayUse && here?.owner === 'user'),
  });
  const open = async (file: Entry): Promise<void> => {
    const { path } = file;
    const followed =
      file.kind === 'symlink'
        ? await client.query(FileQuery, { drvm, path }, { requestPolicy: 'network-only' })
        : undefined;
    const target = followed?.data?.file ?? file;
    if (target.kind === 'directory') choose({ path });
    else setAsked({ about: 'open', path, readOnly: whyReadOnly(target) });
  };
  const downloadZip = async (path: string): Promise<void> => {
    setFailure(undefined);
    // Only with accounts can a part of a folder be closed to its reader.
    if (!accounts) return download(archiveOf(drvm, path));
    setChecked(path);
    const error = await downloadFolder(drvm, path);
    setChecked(undefined);
    if (error) setFailure({ title: t('notDownloaded', { path }), error });
  };
  const act = (file: Entry, about: FileAction): void => {
    if (about === 'download') download(contentOf(drvm, file.path));
    else if (about === 'downloadZip') void downloadZip(file.path);
    else setAsked({ about, file });
  };
  const send = async (chosen: Chosen[]) => {
    // The listing on the screen may be old, or not yet there. Without a listing, every name may be in use.
    const now = await client.query(FilesQuery, { drvm, path: folder }, { requestPolicy: 'network-only' });
    const known = now.data && new Set(now.data.files.map(({ path }) => nameOf(path)));
    const names = [...new Set(chosen.map(topNameOf))].filter((each) => known?.has(each) ?? true);
    if (names.length > 0) setAsked({ about: 'replace', files: chosen, names });
    else uploads.send(chosen);
  };
  const drop = (event: DragEvent) => {
    event.preventDefault();
    setOver(false);
    setUnreadable(false);
    if (mayChange) droppedFiles(event.dataTransfer).then(send, () => setUnreadable(true));
  };
  const close = () => setAsked(null);
  const done = () => {
    close();
    refresh();
  };

  return (
    <Stack gap="md">
      <ScreenHead isTab title={t('title', { name })} what={t('what', { department })}>
        <Group>
          <ActionButton
            icon={IconDownload}
            variant="default"
            component="a"
            href={archiveOf(drvm, folder)}
            download
            onClick={(event: MouseEvent) => {
              event.preventDefault();
              void downloadZip(folder);
            }}
          >
            {t('downloadFolder')}
          </ActionButton>
          {mayChange && (
            <>
              <ActionButton icon={IconFilePlus} variant="default" onClick={() => setAsked({ about: 'file' })}>
                {t('newFile')}
              </ActionButton>
              <ActionButton
                icon={IconFolderPlus}
                variant="default"
                onClick={() => setAsked({ about: 'folder' })}
              >
                {t('newFolder')}
              </ActionButton>
              <ActionButton icon={IconFolderUp} variant="default" onClick={() => pickFolder(send)}>
                {t('uploadFolder')}
              </ActionButton>
              <FileButton
                multiple
                resetRef={resetPicker}
                onChange={(picked) => {
                  void send(pickedFiles(picked));
                  // Otherwise picking the same file again is no change.
                  resetPicker.current?.();
                }}
              >
                {(props) => (
                  <ActionButton icon={IconUpload} {...props}>
                    {t('upload')}
                  </ActionButton>
                )}
              </FileButton>
            </>
          )}
        </Group>
      </ScreenHead>
      <nav aria-label={t('way')}>
        <Breadcrumbs>
          <Place
            path={root}
            name={root === '/' ? t('root') : root}
            isHere={folder === root}
            onChoose={choose}
          />
          {stepsTo(folder)
            .slice(stepsTo(root).length)
            .map((step) => (
              <Place key={step.path} {...step} isHere={step.path === folder} onChoose={choose} />
            ))}
        </Breadcrumbs>
      </nav>
      {accounts === 'personal' && !isStopped && (
        <ProjectShortcuts drvm={drvm} onChoose={(path) => choose({ path })} />
      )}
      {here?.isReadOnly && !error && (
        <Text size="sm" c="dimmed">
          {whyReadOnly(here)}
        </Text>
      )}
      <Uploads {...uploads} />
      {checked && (
        <Text size="sm" role="status">
          {t('preparing', { path: checked })}
        </Text>
      )}
      {failure && (
        <Stack gap="xs">
          <Text size="sm">{failure.title}</Text>
          <Refusal error={failure.error} />
        </Stack>
      )}
      {isStopped && isOnDemand && data === undefined && !error && <Text role="status">{t('starting')}</Text>}
      {isUnreadable && <Alert color="red" role="alert" title={t('unreadable')} />}
      {/* biome-ignore lint/a11y/noStaticElementInteractions: a shortcut for the button above */}
      <div
        className={classes.target}
        data-over={isOver || undefined}
        onDragOver={(event) => {
          event.preventDefault();
          setOver(mayChange);
        }}
        onDragLeave={() => setOver(false)}
        onDrop={drop}
      >
        {data === undefined || error ? (
          <Awaited error={error} onRetry={refresh} height={300} />
        ) : files.length === 0 ? (
          <Empty title={t('none')} hint={mayChange ? t('noneHint') : ''} />
        ) : (
          <FileTable
            key={folder}
            drvm={drvm}
            files={files}
            offersOf={offersOf}
            onOpen={open}
            onAction={act}
          />
        )}
      </div>
      {asked?.about === 'folder' && <NameDialog drvm={drvm} folder={folder} onClose={close} onDone={done} />}
      {asked?.about === 'file' && (
        <NameDialog
          drvm={drvm}
          folder={folder}
          isFile
          onClose={close}
          onDone={(path) => setAsked({ about: 'open', path })}
        />
      )}
      {asked?.about === 'open' && (
        <FileDialog
          drvm={drvm}
          path={asked.path}
          mayChange={mayUse}
          readOnly={asked.readOnly}
          onClose={done}
        />
      )}
      {asked?.about === 'permissions' && <PermissionsDialog drvm={drvm} file={asked.file} onClose={done} />}
      {asked?.about === 'share' && (
        <ShareDialog
          drvm={drvm}
          folder={asked.file}
          onClose={done}
          onShared={(path) => {
            close();
            choose({ path });
          }}
        />
      )}
      {asked?.about === 'submit' && (
        <SubmitDialog
          drvm={found}
          scriptPath={asked.file.path}
          onSubmitted={(id) => router.push(jobHref(found, id))}
          onClose={close}
        />
      )}
      {asked?.about === 'rename' && (
        <NameDialog drvm={drvm} folder={folder} path={asked.file.path} onClose={close} onDone={done} />
      )}
      {asked?.about === 'remove' && (
        <ConfirmDialog
          title={t('removeTitle', { name: nameOf(asked.file.path) })}
          what={t(asked.file.kind === 'directory' ? 'removeFolder' : 'removeFile')}
          does={t('remove')}
          act={async () => ({ error: (await remove(drvm, asked.file.path)) ?? undefined })}
          onClose={close}
          onDone={refresh}
        />
      )}
      {asked?.about === 'replace' && (
        <ConfirmDialog
          title={t('replaceTitle', { count: asked.names.length, name: asked.names[0] ?? '' })}
          what={
            asked.files.some(({ file }) => file === null)
              ? t('merge', { names: asked.names.join(', ') })
              : asked.names.join(', ')
          }
          does={t('replace')}
          onClose={close}
          onDone={() => uploads.send(asked.files)}
        />
      )}
    </Stack>
  );
}

function Place({
  path,
  name,
  isHere,
  onChoose,
}: {
  path: string;
  name: string;
  isHere: boolean;
  onChoose: (to: { path: string | null }) => void;
}) {
  if (isHere) return <Text aria-current="page">{name}</Text>;
  return <TextButton onClick={() => onChoose({ path: path === '/' ? null : path })}>{name}</TextButton>;
}

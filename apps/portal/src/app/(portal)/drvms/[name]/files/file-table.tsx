import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { ListTable } from '@/parts/list-table';
import { ListControls } from '@/parts/lists/list-controls';
import { useList } from '@/parts/lists/use-list';
import { type FileAction, FileRow } from './file-row';
import type { Entry } from './listing';
import { nameOf } from './paths';

interface Props {
  drvm: string;
  files: readonly Entry[];
  offersOf: (file: Entry) => Record<FileAction, boolean>;
  onOpen: (file: Entry) => void;
  onAction: (file: Entry, action: FileAction) => void;
}

/** The entries of one folder, in pages. */
export function FileTable({ drvm, files, offersOf, onOpen, onAction }: Props): ReactNode {
  const t = useTranslations('files');
  const list = useList(
    files.map((file) => ({ id: file.path, file })),
    { textsOf: ({ id }) => [nameOf(id)], filters: [] },
  );
  const hasOwners = files.some(({ owner }) => owner);
  return (
    <ListControls list={list} searchHint={t('name')}>
      <ListTable
        label={t('files')}
        heads={[t('name'), t('size'), t('changed'), hasOwners ? t('owner') : null, t('permissions'), '']}
        hasHover
      >
        {list.shown.map(({ id, file }) => (
          <FileRow
            key={id}
            drvm={drvm}
            file={file}
            hasOwners={hasOwners}
            offers={offersOf(file)}
            onOpen={() => onOpen(file)}
            onAction={(action) => onAction(file, action)}
          />
        ))}
      </ListTable>
    </ListControls>
  );
}

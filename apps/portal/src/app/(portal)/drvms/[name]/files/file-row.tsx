import { Anchor, Group, Text } from '@mantine/core';
import {
  IconDownload,
  IconFile,
  IconFolder,
  IconLink,
  IconLock,
  IconPencil,
  IconPlayerPlay,
  IconTrash,
  IconUsers,
} from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { MouseEvent, ReactNode } from 'react';
import { useAmounts } from '@/parts/amounts';
import { TextButton } from '@/parts/buttons';
import { MenuItem } from '@/parts/menu';
import { RowMenu } from '@/parts/row-menu';
import { Detail } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import { contentOf } from './file-requests';
import classes from './files.module.css';
import { type Entry, permissionsOf } from './listing';
import { nameOf } from './paths';

/** In the order of the menu. */
const ICONS = {
  download: IconDownload,
  downloadZip: IconDownload,
  submit: IconPlayerPlay,
  share: IconUsers,
  permissions: IconLock,
  rename: IconPencil,
  remove: IconTrash,
};
export type FileAction = keyof typeof ICONS;

export function FileRow({
  drvm,
  file,
  hasOwners,
  offers,
  onOpen,
  onAction,
}: {
  drvm: string;
  file: Entry;
  hasOwners: boolean;
  offers: Record<FileAction, boolean>;
  onOpen: () => void;
  onAction: (action: FileAction) => void;
}): ReactNode {
  const t = useTranslations('files');
  const { bytes } = useAmounts();
  const moment = useMoment();
  const { kind, path } = file;
  const name = nameOf(path);
  const Icon = kind === 'directory' ? IconFolder : kind === 'symlink' ? IconLink : IconFile;
  const actions = (Object.keys(ICONS) as FileAction[]).filter((action) => offers[action]);
  // With a modifier key, the browser downloads the file.
  const open = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    onOpen();
  };
  return (
    <tr>
      <td>
        <Group gap="xs" wrap="nowrap" className={classes.name}>
          <Icon size={18} aria-hidden />
          <div>
            {kind === 'file' && (
              <Anchor inherit href={contentOf(drvm, path)} download={name} onClick={open}>
                {name}
              </Anchor>
            )}
            {(kind === 'directory' || kind === 'symlink') && (
              <TextButton inherit onClick={onOpen}>
                {name}
              </TextButton>
            )}
            {kind === 'device' && name}
            {file.target && <Detail>→ {file.target}</Detail>}
          </div>
        </Group>
      </td>
      <td className="numeric">{kind === 'file' ? bytes(file.size) : t(`kinds.${kind}`)}</td>
      <td className="numeric">{moment(file.modifiedAt)}</td>
      {hasOwners && (
        <td>
          {file.owner}
          {file.group && <Detail>{t('ofGroup', { group: file.group })}</Detail>}
        </td>
      )}
      <td className="numeric">
        {kind !== 'symlink' && (
          <Text span inherit ff="monospace">
            {permissionsOf(file.mode)}
          </Text>
        )}
      </td>
      <td>
        {actions.length > 0 && (
          <Group justify="flex-end">
            <RowMenu label={t('actionsOf', { name })}>
              {actions.map((action) => (
                <MenuItem
                  key={action}
                  icon={ICONS[action]}
                  isDanger={action === 'remove'}
                  onClick={() => onAction(action)}
                >
                  {t(action)}
                </MenuItem>
              ))}
            </RowMenu>
          </Group>
        )}
      </td>
    </tr>
  );
}

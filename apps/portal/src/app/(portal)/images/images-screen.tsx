'use client';
import { Button, Group, Stack, Text } from '@mantine/core';
import { IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { ImagesQuery as QueryData } from '@/gen/graphql';
import { DeleteImageMutation, ImagesQuery } from '@/graphql/images';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { MenuCell } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { Detail, Note } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import type { ImageSource } from './new-image-dialog';

const NewImageDialog = dynamic(() => import('./new-image-dialog'), { ssr: false });

const SOURCES: ImageSource[] = ['import', 'pull', 'build'];
const REFRESH_MS = 5_000;

type Image = QueryData['images']['nodes'][number];

export function ImagesScreen() {
  const t = useTranslations('images');
  const mayChange = mayManageDrvms(useViewer().role);
  const { data, error, refresh } = usePolledQuery({ query: ImagesQuery, variables: {} }, REFRESH_MS);
  const [asked, setAsked] = useState<Image>();
  const [source, setSource] = useState<ImageSource>();
  const [, remove] = useMutation(DeleteImageMutation);
  const images = data?.images.nodes;
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')}>
        {mayChange && (
          <Group gap="xs">
            {SOURCES.map((each) => (
              <Button
                key={each}
                variant={each === 'import' ? 'filled' : 'default'}
                disabled={each === 'build' && !images?.length}
                onClick={() => setSource(each)}
              >
                {t(`add.${each}`)}
              </Button>
            ))}
          </Group>
        )}
      </ScreenHead>
      {source && (
        <NewImageDialog
          source={source}
          bases={[...new Set(images?.map(({ name }) => name))]}
          onClose={() => {
            setSource(undefined);
            refresh();
          }}
        />
      )}
      {!images ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : images.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ListTable
          label={t('title')}
          heads={[
            t('name'),
            t('source'),
            t('size'),
            t('usedBy'),
            t('created'),
            mayChange ? t('actions') : null,
          ]}
        >
          {images.map((image) => (
            <ImageRow key={image.id} image={image} onDelete={mayChange && (() => setAsked(image))} />
          ))}
        </ListTable>
      )}
      {data?.images.pageInfo.hasNextPage && <Text size="sm">{t('more')}</Text>}
      {asked && (
        <ConfirmDialog
          title={t('delete')}
          what={t('deleteWhat', { name: asked.name })}
          does={t('delete')}
          act={() => remove({ image: asked.id })}
          onClose={() => setAsked(undefined)}
          onDone={refresh}
        />
      )}
    </Stack>
  );
}

function ImageRow({ image, onDelete }: { image: Image; onDelete: (() => void) | false }) {
  const t = useTranslations('images');
  const moment = useMoment();
  const { bytes } = useAmounts();
  return (
    <tr>
      <th scope="row">
        {image.name}
        <Detail>{image.tenant}</Detail>
      </th>
      <td>
        {t(`sources.${image.source}`)}
        <Detail maw={320} style={{ overflowWrap: 'anywhere' }}>
          {image.origin.split('@')[0]}
        </Detail>
      </td>
      <td className="numeric">
        {bytes(image.sizeBytes)}
        {image.disk && (
          <Detail>
            {t(image.disk.cdrom ? 'cd' : image.disk.disks ? 'disks' : 'disk', {
              count: image.disk.disks ?? 1,
              firmware: image.disk.firmware.toUpperCase(),
              size: bytes(image.disk.virtualBytes),
            })}
          </Detail>
        )}
      </td>
      <td>{image.drvms.join(', ') || t('unused')}</td>
      <td>{moment(image.createdAt)}</td>
      {onDelete && (
        <MenuCell label={t('actionsOf', { name: image.name })}>
          <MenuItem isDanger icon={IconTrash} onClick={onDelete}>
            {t('delete')}
          </MenuItem>
        </MenuCell>
      )}
    </tr>
  );
}

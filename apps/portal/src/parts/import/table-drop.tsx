import { Text } from '@mantine/core';
import { IconFileSpreadsheet } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { base64Of } from '../base64';
import { Detail } from '../small';
import classes from './table-drop.module.css';

/** The API's limit, checked here so that a wrong file is not read and sent first. */
const MAX_TABLE_KIB = 700;

export interface TableFile {
  name: string;
  base64: string;
}

/** Takes a CSV or xlsx file, dropped or chosen. Its bytes go to the API unchanged, which detects the encoding. */
export function TableDrop({
  file,
  hint,
  onFile,
}: {
  file: TableFile | null;
  /** Which columns it should have. */
  hint: string;
  onFile: (file: TableFile | null) => void;
}) {
  const t = useTranslations('importing');
  const [isOver, setOver] = useState(false);
  const [fault, setFault] = useState<string | null>(null);
  const take = async (input: HTMLInputElement) => {
    const [chosen] = input.files ?? [];
    if (!chosen) return;
    const { name, size } = chosen;
    const isTooLarge = size > MAX_TABLE_KIB * 1024;
    const base64 = isTooLarge || size === 0 ? null : await base64Of(chosen).catch(() => null);
    // Otherwise the same file, once corrected, would be no change.
    input.value = '';
    setFault(
      base64 === null ? t(isTooLarge ? 'tooLarge' : 'unreadable', { name, max: MAX_TABLE_KIB }) : null,
    );
    onFile(base64 === null ? null : { name, base64 });
  };
  return (
    <div>
      <div className={classes.drop} data-over={isOver || undefined}>
        <IconFileSpreadsheet size={28} stroke={1.5} aria-hidden />
        <div>
          <b>{file?.name ?? t('drop')}</b>
          <Detail>{file ? t('replace') : hint}</Detail>
        </div>
        <input
          type="file"
          aria-label={t('file')}
          onDragEnter={() => setOver(true)}
          onDragLeave={() => setOver(false)}
          onDrop={() => setOver(false)}
          onChange={(event) => take(event.currentTarget)}
        />
      </div>
      {fault && (
        <Text size="sm" mt={4} role="alert" c="var(--mantine-color-error)">
          {fault}
        </Text>
      )}
    </div>
  );
}

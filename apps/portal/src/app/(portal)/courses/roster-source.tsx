import { Group, NativeSelect, SimpleGrid, Stack, Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { CombinedError } from 'urql';
import { TextButton } from '@/parts/buttons';
import { TableDrop, TableFile } from '@/parts/import/table-drop';
import { toApiError } from '../../../parts/errors';

const COLUMNS = ['username', 'email', 'fullName', 'givenName', 'surname', 'role', 'team'] as const;
/** No header can be this, because cells are trimmed. */
const AUTOMATIC = ' ';

export interface RosterFile extends TableFile {
  columns?: Partial<Record<(typeof COLUMNS)[number], string>>;
}

const base64Of = (text: string): string =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));

/** A roster as a file or as pasted text, with a choice of its columns where the API does not recognize them. */
export function RosterSource({
  file,
  hint,
  headers,
  error,
  onFile,
}: {
  file: RosterFile | null;
  hint: string;
  headers: string[] | undefined;
  error: CombinedError | undefined;
  onFile: (file: RosterFile | null) => void;
}) {
  const t = useTranslations('courses.source');
  const [isPasting, setPasting] = useState(false);
  const [known, setKnown] = useState<{ base64?: string; headers: string[] }>({ headers: [] });
  const unrecognized = error && (toApiError(error).details as { headers?: string[] } | undefined)?.headers;
  const latest = unrecognized ?? headers;
  // They stay while the next preview is on its way.
  if (latest && latest !== known.headers) setKnown({ base64: file?.base64, headers: latest });
  const choices = file && known.base64 === file.base64 ? [...new Set(known.headers)] : [];
  const isChoosing = choices.length > 0 && (file?.columns !== undefined || !!unrecognized);
  const toggle = () => {
    setPasting(!isPasting);
    onFile(null);
  };
  return (
    <Stack gap={4}>
      {isPasting ? (
        <Textarea
          label={t('pasted')}
          rows={3}
          spellCheck={false}
          autoFocus
          onChange={({ currentTarget: { value } }) =>
            onFile(value.trim() ? { name: '', base64: base64Of(value) } : null)
          }
        />
      ) : (
        <TableDrop file={file} hint={hint} onFile={onFile} />
      )}
      <Group>
        <TextButton size="sm" py={2} onClick={toggle}>
          {t(isPasting ? 'useFile' : 'paste')}
        </TextButton>
        {file && choices.length > 0 && !isChoosing && (
          <TextButton size="sm" py={2} onClick={() => onFile({ ...file, columns: {} })}>
            {t('choose')}
          </TextButton>
        )}
      </Group>
      {file && isChoosing && (
        <SimpleGrid cols={{ base: 2, sm: 4 }} verticalSpacing={4}>
          {COLUMNS.map((column) => (
            <NativeSelect
              key={column}
              size="xs"
              label={t(column)}
              data={[
                { value: AUTOMATIC, label: t('automatic') },
                { value: '', label: t('unused') },
                ...choices,
              ]}
              value={file.columns?.[column] ?? AUTOMATIC}
              onChange={({ currentTarget: { value } }) =>
                onFile({
                  ...file,
                  columns: { ...file.columns, [column]: value === AUTOMATIC ? undefined : value },
                })
              }
            />
          ))}
        </SimpleGrid>
      )}
    </Stack>
  );
}

import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { DrvmLink, NodeLink } from './links';

/** Of a UUID, what follows its first group. */
const ID_REST = /(?<=\/[0-9a-f]{8})-[0-9a-f-]{27}$/;

/**
 * What an alert or an operation is about, and the screen of it where there is one.
 * @param subject node/NAME, drvm/NAME, drvm/DEPARTMENT/NAME, drvm/NAME/pid/NUMBER, or something else
 */
export function SubjectLink({ subject }: { subject: string }) {
  const t = useTranslations('departments');
  const [kind, ...names] = subject.split('/');
  const [first, second, third] = names;
  if (first && kind === 'node') return words(<NodeLink name={first} />);
  if (first && kind === 'tenant') return words(t('titleOwn', { name: first }));
  // Of an id the beginning is enough to identify it.
  if (!first || kind !== 'drvm') return words(<span title={subject}>{subject.replace(ID_REST, '…')}</span>);
  if (third === undefined) return words(<DrvmLink name={second ?? first} />);
  return words(
    <>
      <DrvmLink name={first} /> · {second} {third}
    </>,
  );
}

const words = (of: ReactNode) => (
  <Text size="sm" component="span">
    {of}
  </Text>
);

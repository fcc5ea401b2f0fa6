'use client';
import { List } from '@mantine/core';
import { useErrorText } from '@/i18n/use-error-text';
import { useWords } from './use-words';

/** What a planner looked at and left, and why; folded until one wants to know. */
export function Rejected({
  title,
  of,
}: {
  title: string;
  of: readonly { what: string; reason: string; rule?: string | null; advice?: string | null }[];
}) {
  const { reason: inWords } = useWords();
  const translate = useErrorText();
  if (of.length === 0) return null;
  return (
    <details>
      <summary>{title}</summary>
      <List size="sm" mt="xs" spacing={4}>
        {of.map(({ what, reason, rule, advice }) => (
          <List.Item key={`${what}: ${reason}`}>
            <b>{what}</b>: {inWords(reason, rule)} {advice && `– ${translate(advice)}`}
          </List.Item>
        ))}
      </List>
    </details>
  );
}

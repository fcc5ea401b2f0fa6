'use client';
import { List } from '@mantine/core';
import { type Rejection, useWords } from './use-words';

/** What a planner looked at and left, and why; folded until one wants to know. */
export function Rejected({ title, of }: { title: string; of: readonly Rejection[] }) {
  const { rejection: inWords } = useWords();
  if (of.length === 0) return null;
  return (
    <details>
      <summary>{title}</summary>
      <List size="sm" mt="xs" spacing={4}>
        {of.map((each) => (
          <List.Item key={`${each.what}: ${each.reason}`}>
            <b>{each.what}</b>: {inWords(each)}
          </List.Item>
        ))}
      </List>
    </details>
  );
}

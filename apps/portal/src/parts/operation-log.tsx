'use client';
import type { Localizable } from '@drvs/contracts/localizable';
import { Code } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { useClient } from 'urql';
import { OperationLogQuery } from '@/graphql/operations';
import { useErrorText } from '@/i18n/use-error-text';

const POLL_MS = 1_000;
const PAGE_LINES = 500;
const MAX_LINES = 2_000;

/** The newest lines of an operation's log, followed until it ends. */
export function OperationLog({ id }: { id: string }): ReactNode {
  const t = useTranslations('operation');
  const client = useClient();
  const translate = useErrorText();
  const box = useRef<HTMLElement>(null);
  const [lines, setLines] = useState<Localizable[]>([]);
  useEffect(() => {
    let isCurrent = true;
    const read = async (after: string | null): Promise<void> => {
      if (!isCurrent) return;
      const { data } = await client.query(
        OperationLogQuery,
        { id, after, first: PAGE_LINES },
        { requestPolicy: 'network-only' },
      );
      const log = data?.operationLog;
      if (!isCurrent) return;
      if (log?.lines.length)
        setLines((before) =>
          [...before, ...log.lines.map(({ text, message }) => message ?? text)].slice(-MAX_LINES),
        );
      if (!log?.ended)
        setTimeout(read, log?.lines.length === PAGE_LINES ? 0 : POLL_MS, log?.nextCursor ?? after);
    };
    void read(null);
    return () => {
      isCurrent = false;
    };
  }, [client, id]);
  useEffect(() => {
    if (box.current && lines.length > 0) box.current.scrollTop = box.current.scrollHeight;
  }, [lines]);
  if (lines.length === 0) return null;
  return (
    <Code
      ref={box}
      block
      role="log"
      aria-label={t('log')}
      tabIndex={0}
      mah={240}
      fz="xs"
      style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}
    >
      {lines.map(translate).join('\n')}
    </Code>
  );
}

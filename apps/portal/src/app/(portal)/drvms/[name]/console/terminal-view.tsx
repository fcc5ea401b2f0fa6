'use client';
import '@xterm/xterm/css/xterm.css';
import { Button, Group, Text } from '@mantine/core';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { useTranslations } from 'next-intl';
import { useEffect, useRef, useState } from 'react';
import { useClient } from 'urql';
import { ConsoleTicketMutation } from '@/graphql/console';
import { Dialog } from '@/parts/dialog';
import { errorCode } from '@/parts/errors';
import { isSuspension } from '../../../../../parts/errors';
import styles from './console.module.css';
import { ConsoleSocket, type ConsoleState } from './console-socket';
import { linesRun } from './pasted';
import { THEMES } from './terminal-themes';

const SCROLLBACK_LINES = 5_000;
const PREVIEW_CHARACTERS = 600;

/** A terminal on the page, joined to a console of the DRVM. Loaded when the first one is opened. */
export default function TerminalView({
  drvm,
  console,
  label,
  isDark,
  isRead,
  onState,
}: {
  drvm: string;
  console: number;
  label: string;
  isDark: boolean;
  /** For who has the screen read to them. */
  isRead: boolean;
  onState: (state: ConsoleState) => void;
}) {
  const t = useTranslations('console');
  const client = useClient();
  const place = useRef<HTMLDivElement>(null);
  const terminal = useRef<Terminal | null>(null);
  const latestOnState = useRef(onState);
  latestOnState.current = onState;
  const [pasted, setPasted] = useState<string | null>(null);

  useEffect(() => {
    const view = new Terminal({
      cursorBlink: true,
      fontFamily: 'ui-monospace, SFMono-Regular, Menlo, Consolas, monospace',
      fontSize: 14,
      // Some fonts draw the underscore below a line of their own height, where it is clipped.
      lineHeight: 1.2,
      minimumContrastRatio: 4.5,
      scrollback: SCROLLBACK_LINES,
    });
    const fit = new FitAddon();
    view.loadAddon(fit);
    const element = place.current!;
    view.open(element);
    fit.fit();
    terminal.current = view;
    const socket = new ConsoleSocket({
      size: () => ({ rows: view.rows, columns: view.cols }),
      show: (bytes) => view.write(bytes),
      onState: (state) => latestOnState.current(state),
      async ticket() {
        const { data, error } = await client.mutation(ConsoleTicketMutation, { drvm, console });
        if (
          error &&
          !isSuspension(error) &&
          ['NotFound', 'StateConflict', 'NotAllowed'].includes(errorCode(error))
        )
          throw error;
        return data?.consoleTicket.ticket ?? null;
      },
    });
    view.onData((text) => socket.type(text));
    view.onBinary((text) => socket.type(text));
    view.onResize(() => socket.resized());
    const observer = new ResizeObserver(() => fit.fit());
    observer.observe(element);
    // Several lines would run at once, the last one perhaps before it was read.
    const guard = (event: ClipboardEvent) => {
      const text = event.clipboardData?.getData('text') ?? '';
      if (linesRun(text) === 0) return;
      event.preventDefault();
      event.stopPropagation();
      setPasted(text);
    };
    element.addEventListener('paste', guard, true);
    view.focus();
    return () => {
      element.removeEventListener('paste', guard, true);
      observer.disconnect();
      socket.leave();
      view.dispose();
    };
  }, [client, drvm, console]);

  useEffect(() => {
    if (terminal.current) terminal.current.options.theme = THEMES[isDark ? 'dark' : 'light'];
  }, [isDark]);
  useEffect(() => {
    if (terminal.current) terminal.current.options.screenReaderMode = isRead;
  }, [isRead]);

  const decide = (isWanted: boolean) => {
    if (isWanted && pasted !== null) terminal.current?.paste(pasted);
    setPasted(null);
    terminal.current?.focus();
  };
  return (
    <>
      <section ref={place} className={styles.terminal} aria-label={label} data-testid="terminal" />
      {pasted !== null && (
        <Dialog title={t('pasteTitle', { lines: linesRun(pasted) })} onClose={() => decide(false)}>
          <Text size="sm">{t('pasteHint')}</Text>
          <pre className={styles.pasted}>{pasted.slice(0, PREVIEW_CHARACTERS)}</pre>
          <Group justify="flex-end" mt="md">
            <Button variant="default" onClick={() => decide(false)}>
              {t('pasteNo')}
            </Button>
            <Button onClick={() => decide(true)} data-autofocus>
              {t('pasteYes')}
            </Button>
          </Group>
        </Dialog>
      )}
    </>
  );
}

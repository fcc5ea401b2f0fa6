'use client';
import { Button, Group, Stack, Text } from '@mantine/core';
import Rfb from '@novnc/novnc';
import { useTranslations } from 'next-intl';
import { type KeyboardEvent, type ReactNode, useEffect, useRef, useState } from 'react';
import { socketUrl } from '@/graphql/addresses';
import type { ApiError } from '@/parts/errors';
import { Refusal } from '@/parts/refusal';
import { ReleaseKeys } from './release-keys';

/** The first comes at once, because a move only ends the connection. */
const RETRY_DELAYS_MS = [100, 500, 1_000, 3_000];
const FINAL_ERRORS = ['NotAllowed', 'NotAuthenticated', 'NotFound', 'InvalidInput'];

interface Status {
  /** Present while it is connected. */
  rfb?: Rfb;
  error?: ApiError;
}

/** Keeps a guest's screen in `target`, through moves and restarts. @returns a function that ends that */
function showScreen(
  target: HTMLElement,
  query: Record<string, string>,
  onStatus: (status: Status) => void,
): () => void {
  let close = (): void => {};
  let isEnded = false;
  const connect = (attempt: number): void => {
    const socket = new WebSocket(socketUrl(`/api/v1/screen?${new URLSearchParams(query)}`));
    let error: ApiError | undefined;
    let failures = attempt + 1;
    socket.addEventListener('message', (event) => {
      if (typeof event.data !== 'string') return;
      event.stopImmediatePropagation();
      const { problem } = JSON.parse(event.data);
      error = { ...problem, message: problem.detail };
    });
    const rfb = Object.assign(new Rfb(target, socket), { scaleViewport: true, background: 'black' });
    close = () => rfb.disconnect();
    rfb.addEventListener('connect', () => {
      failures = 0;
      if (document.activeElement === document.body) rfb.focus({ preventScroll: true });
      onStatus({ rfb });
    });
    rfb.addEventListener('disconnect', () => {
      if (isEnded) return;
      const isFinal = FINAL_ERRORS.includes(error?.code ?? '');
      onStatus({ error: isFinal || failures > 2 ? error : undefined });
      const timer = isFinal
        ? undefined
        : setTimeout(connect, RETRY_DELAYS_MS[failures] ?? RETRY_DELAYS_MS.at(-1), failures);
      close = () => clearTimeout(timer);
    });
  };
  connect(0);
  return () => {
    isEnded = true;
    close();
    onStatus({});
  };
}

export default function ScreenView({
  drvm,
  guest,
  children,
}: {
  drvm: string;
  guest: string;
  children: ReactNode;
}): ReactNode {
  const t = useTranslations('guests.screen');
  const target = useRef<HTMLElement>(null);
  const keyboardButton = useRef<HTMLButtonElement>(null);
  const [{ rfb, error }, setStatus] = useState<Status>({});
  useEffect(() => showScreen(target.current!, { drvm, guest }, setStatus), [drvm, guest]);
  const [releaseKeys] = useState(() => new ReleaseKeys());
  // The guest takes every key, Tab too. It must still see this one's release.
  const leaveOnReleaseKeys = ({ code }: KeyboardEvent): void => {
    if (releaseKeys.up(code)) setTimeout(() => keyboardButton.current?.focus());
  };
  return (
    <Stack gap="xs">
      <Group gap="xs">
        {children}
        <Text size="sm" role="status" mr="auto">
          {t(rfb ? 'connected' : error ? 'disconnected' : 'connecting')}
        </Text>
        <Button ref={keyboardButton} variant="default" disabled={!rfb} onClick={() => rfb?.focus()}>
          {t('keyboard')}
        </Button>
        <Button variant="default" disabled={!rfb} onClick={() => rfb?.sendCtrlAltDel()}>
          {t('ctrlAltDel')}
        </Button>
        <Button
          variant="default"
          disabled={!rfb}
          onClick={() => target.current?.requestFullscreen().then(() => rfb?.focus())}
        >
          {t('fullScreen')}
        </Button>
      </Group>
      <Refusal error={error} />
      <section
        ref={target}
        aria-label={t('title', { name: guest })}
        onKeyDownCapture={({ code }) => releaseKeys.down(code)}
        onKeyUpCapture={leaveOnReleaseKeys}
        onBlur={() => releaseKeys.reset()}
        style={{ height: 'max(400px, 100vh - 330px)', background: 'black' }}
      />
    </Stack>
  );
}

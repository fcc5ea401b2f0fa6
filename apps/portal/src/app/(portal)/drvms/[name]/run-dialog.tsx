'use client';
import { Button, Select, Switch, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useEffect, useRef, useState } from 'react';
import { useMutation } from 'urql';
import { fetchWithin, randomId } from '@/graphql/connection';
import { RunProgramMutation } from '@/graphql/drvm';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { commandOf, splitWords } from './split-words';

/** Longer than the API waits for a program to load, so that the API's error arrives first. */
const MAX_LOAD_MS = 660_000;

function LoadProgress() {
  const t = useTranslations('run');
  const [seconds, setSeconds] = useState(0);
  useEffect(() => {
    const startedAt = performance.now();
    const timer = setInterval(() => setSeconds(Math.round((performance.now() - startedAt) / 1_000)), 1_000);
    return () => clearInterval(timer);
  }, []);
  if (seconds === 0) return null;
  return (
    <Text size="sm" role="timer">
      {t('loading', { seconds })}
    </Text>
  );
}

/** Starts a program that is in the DRVM's files; what it prints appears below. */
export default function RunDialog({
  drvm,
  isNative,
  nodes,
  replicatesByDefault,
  onStarted,
  onClose,
}: {
  drvm: string;
  /** It takes a command line. */
  isNative: boolean;
  nodes: string[];
  /** Null: the DRVM has no replicas, and cannot replicate a program. */
  replicatesByDefault: boolean | null;
  onStarted: (pid: number) => void;
  onClose: () => void;
}) {
  const t = useTranslations('run');
  const [program, setProgram] = useInputState(isNative ? '' : '/bin/primes');
  const [words, setWords] = useInputState('');
  const [node, setNode] = useState<string | null>(null);
  const [replicate, setReplicate] = useInputState(replicatesByDefault);
  const [{ error, fetching }, run] = useMutation(RunProgramMutation);

  const asked = useRef({ text: '', requestKey: '' });

  const submit = async () => {
    // A retry after a lost response is the same request: the program starts once.
    const text = JSON.stringify([program, words, node, replicate]);
    if (asked.current.text !== text) asked.current = { text, requestKey: randomId() };
    const { requestKey } = asked.current;
    const command = isNative ? commandOf(program) : { program, args: splitWords(words) };
    const { data } = await run(
      { drvm, input: { ...command, node, replicate, requestKey } },
      { fetch: fetchWithin(MAX_LOAD_MS) },
    );
    if (!data) return;
    onStarted(data.runProgram.pid);
    onClose();
  };
  return (
    <Dialog title={t('title')} onClose={onClose}>
      <Form onSubmit={submit}>
        <TextInput
          label={t(isNative ? 'command' : 'program')}
          description={t(isNative ? 'commandHint' : 'programHint')}
          value={program}
          onChange={setProgram}
          required
          data-autofocus
        />
        {!isNative && (
          <TextInput
            label={t('arguments')}
            description={t('argumentsHint')}
            value={words}
            onChange={setWords}
          />
        )}
        <Select
          label={t('node')}
          placeholder={t('anyNode')}
          data={nodes}
          value={node}
          onChange={setNode}
          clearable
        />
        {replicate !== null && (
          <Switch
            name="replicate"
            label={t('replicate')}
            description={t('replicateHint')}
            checked={replicate}
            onChange={setReplicate}
          />
        )}
        {fetching && !isNative && <LoadProgress />}
        <Refusal error={error} />
        <Button type="submit" loading={fetching}>
          {t('run')}
        </Button>
      </Form>
    </Dialog>
  );
}

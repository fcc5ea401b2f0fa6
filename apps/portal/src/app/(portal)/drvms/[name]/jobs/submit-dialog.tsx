'use client';
import { Button, Checkbox, Input, NativeSelect, SimpleGrid, Text, Textarea, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { type ReactNode, useRef, useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { randomId } from '@/graphql/connection';
import { ProjectsQuery, SubmitJobMutation } from '@/graphql/jobs';
import { PartitionsQuery } from '@/graphql/people';
import { ReservationsQuery } from '@/graphql/reservations';
import { TextButton } from '@/parts/buttons';
import { Dialog } from '@/parts/dialog';
import { FileField } from '@/parts/file-field';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { FolderPicker } from '../files/folder-picker';
import { parentOf } from '../files/paths';
import { useHome } from '../files/use-home';
import type { JobDrvm } from './[job]/job-types';
import { slurmMemory, slurmTime } from './slurm-values';

/** Options of sbatch, with an example where one works in every DRVM. */
const FIELDS = {
  'job-name': '',
  'cpus-per-task': '1',
  mem: '200M',
  time: '1:30:00',
  array: '1-30',
  constraint: '',
  gpus: '',
};

const NOTATIONS: Record<string, (text: string) => string | null> = { mem: slurmMemory, time: slurmTime };

const BUILT_IN_QOS = ['normal', 'preemptible'];
const MAX_SCRIPT_KIB = 512;

export default function SubmitDialog({
  drvm: found,
  like,
  scriptPath,
  onSubmitted,
  onClose,
}: {
  drvm: JobDrvm;
  /** An earlier job, whose options and environment the new one inherits. */
  like?: {
    job: string;
    script: string;
    project?: string | null;
    directory: string;
    values: Record<string, string>;
  };
  /** A script in the DRVM, which is submitted as it is, from its folder. */
  scriptPath?: string;
  /** Gets the id of the job, or of the array that it belongs to. */
  onSubmitted: (id: string) => void;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('jobs');
  const drvm = found.id;
  const home = useHome(found) ?? '/home';
  const directory = scriptPath && parentOf(scriptPath);
  const [isPicking, setPicking] = useState(false);
  const [invalid, setInvalid] = useState<string[]>([]);
  const [script, setScript] = useInputState(like?.script ?? '#!/bin/bash\n');
  const [file, setFile] = useState<{ name?: string; problem?: string }>({});
  const [{ data: listed }] = useQuery({ query: ProjectsQuery, variables: { drvm } });
  const projects = (listed?.projects ?? []).flatMap(({ name, isMember }) => (isMember ? name : []));
  const [{ data: defined }] = useQuery({ query: PartitionsQuery, variables: { drvm } });
  const [{ data: reserved }] = useQuery({ query: ReservationsQuery, variables: { drvm } });
  const reservations = reserved?.reservations.filter(({ state, course }) => state !== 'ended' && !course);
  const choices = {
    partition: defined?.jobPolicy.partitions,
    qos: defined?.jobPolicy.qos,
    reservation: reservations?.length ? reservations : undefined,
  };
  const [values, setValues] = useState<Record<string, string>>(like?.values ?? {});
  const [{ error, fetching }, submitJob] = useMutation(SubmitJobMutation);
  const last = useRef({ text: '', requestKey: '' });

  const load = async (chosen: File | undefined): Promise<void> => {
    if (!chosen) return;
    if (chosen.size > MAX_SCRIPT_KIB * 1_024)
      return setFile({ problem: t('fileTooLarge', { kib: MAX_SCRIPT_KIB }) });
    const text = await chosen.text();
    if (text.includes('\0') || text.includes('\ufffd')) return setFile({ problem: t('fileNotText') });
    // The field shows no carriage returns, and sbatch refuses them.
    setScript(text.replace(/\r\n?/g, '\n'));
    setFile({ name: chosen.name });
  };
  const submit = async (): Promise<void> => {
    const given = Object.entries(values)
      .map(([name, value]) => [name, value.trim()] as const)
      .filter(([, value]) => value !== '')
      .map(([name, value]) => [name, NOTATIONS[name] ? NOTATIONS[name](value) : value] as const);
    const unread = given.filter(([, value]) => value === null).map(([name]) => name);
    setInvalid(unread);
    if (unread.length > 0) return;
    const options = given.map(([name, value]) => `--${name}=${value}`);
    // A retry after a lost response submits no second job.
    const text = JSON.stringify([script, options]);
    if (last.current.text !== text) last.current = { text, requestKey: randomId() };
    const { data } = await submitJob({
      drvm,
      input: {
        // An unchanged script is not sent, so that bytes which are not UTF-8 stay as they were.
        ...(scriptPath
          ? { path: scriptPath, directory }
          : script !== like?.script && { script, path: file.name }),
        like: like?.job,
        options,
        requestKey: last.current.requestKey,
      },
    });
    if (!data) return;
    onSubmitted(data.submitJob.id.replace(/_.*/, ''));
    onClose();
  };
  return (
    <Dialog title={t(like ? 'page.again' : 'submitJob')} onClose={onClose}>
      <Form onSubmit={submit} style={{ overflowWrap: 'anywhere' }}>
        {like && <Text size="sm">{t('page.againWhat', { id: like.job })}</Text>}
        {like?.job.includes('_') && <Text size="sm">{t('page.againElement', { id: like.job })}</Text>}
        {scriptPath ? (
          <Text size="sm">{t('scriptAt', { path: scriptPath })}</Text>
        ) : (
          <>
            <FileField label={t('file')} onChange={(event) => load(event.currentTarget.files?.[0])} />
            {file.problem && <Input.Error role="alert">{file.problem}</Input.Error>}
            <Textarea
              label={t('script')}
              description={t('scriptHint')}
              rows={8}
              spellCheck={false}
              styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
              value={script}
              onChange={setScript}
              required
              data-autofocus
            />
          </>
        )}
        <TextInput
          label={t('fields.chdir')}
          placeholder={directory ?? like?.directory ?? home}
          value={values.chdir ?? ''}
          onChange={(event) => setValues({ ...values, chdir: event.currentTarget.value })}
          rightSectionWidth={84}
          rightSection={
            <TextButton aria-expanded={isPicking} onClick={() => setPicking(!isPicking)}>
              {t('browse')}
            </TextButton>
          }
        />
        {isPicking && (
          <FolderPicker
            drvm={drvm}
            start={
              [values.chdir, directory, like?.directory].find((path) => path?.startsWith('/home/')) ?? home
            }
            onPicked={(chdir) => {
              setValues({ ...values, chdir });
              setPicking(false);
            }}
          />
        )}
        <SimpleGrid cols={2}>
          {Object.entries(FIELDS).map(([name, example]) => (
            <TextInput
              key={name}
              label={t(`fields.${name}`)}
              placeholder={example && t('example', { example })}
              error={invalid.includes(name) && t(`invalid.${name}`)}
              value={values[name] ?? ''}
              onChange={(event) => setValues({ ...values, [name]: event.currentTarget.value })}
            />
          ))}
          {Object.entries(choices).map(
            ([option, entries]) =>
              entries && (
                <NativeSelect
                  key={option}
                  label={t(`fields.${option}`)}
                  data={[
                    { value: '', label: t(like ? 'sameChoice' : 'defaultChoice') },
                    ...new Set([
                      ...entries.map(({ name }) => name),
                      ...(option === 'qos' ? BUILT_IN_QOS : []),
                    ]),
                  ]}
                  value={values[option] ?? ''}
                  onChange={(event) => setValues({ ...values, [option]: event.currentTarget.value })}
                />
              ),
          )}
          {projects.length > 0 && (
            <NativeSelect
              label={t('fields.account')}
              data={[
                {
                  value: '',
                  label: like?.project ? t('sameProject', { project: like.project }) : t('defaultProject'),
                },
                ...projects,
              ]}
              value={values.account ?? ''}
              onChange={(event) => setValues({ ...values, account: event.currentTarget.value })}
            />
          )}
        </SimpleGrid>
        <Checkbox
          label={t('fields.preemptible')}
          description={t('preemptibleHint')}
          checked={values.qos === 'preemptible'}
          onChange={(event) =>
            setValues({ ...values, qos: event.currentTarget.checked ? 'preemptible' : '' })
          }
        />
        <Refusal error={error} />
        <Button type="submit" loading={fetching}>
          {t('submit')}
        </Button>
      </Form>
    </Dialog>
  );
}

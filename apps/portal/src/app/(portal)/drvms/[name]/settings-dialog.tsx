'use client';
import { Alert, Button, Fieldset, Group, List, Stack, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type FormEvent, useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import type { DrvmSettingsQuery as Settings } from '@/gen/graphql';
import {
  DrvmSettingsQuery,
  ExtendLeaseMutation,
  MendDrvmRulesMutation,
  RemoveLeaseMutation,
  SetDrvmRulesMutation,
  SetLeaseMutation,
} from '@/graphql/drvm-settings';
import { Awaited } from '@/parts/awaited';
import { Dialog } from '@/parts/dialog';
import { notifyDone } from '@/parts/notify';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Refusal } from '@/parts/refusal';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useWords } from '@/parts/use-words';

const DAY_S = 86_400;
const RULES = ['affinity', 'antiAffinity', 'require', 'forbid'] as const;
type Rules = Record<(typeof RULES)[number], string>;

const inWords = (rules: Settings['drvmRules']): Rules => ({
  affinity: rules.affinity.join(', '),
  antiAffinity: rules.antiAffinity.join(', '),
  require: rules.require.join(', '),
  forbid: rules.forbid.join(', '),
});
const listOf = (typed: string): string[] => typed.split(/[\s,]+/).filter(Boolean);

/** Where a DRVM may be, and until when it is: nothing moves and nothing stops for what is changed here. */
export default function SettingsDialog({
  drvm,
  name,
  onClose,
}: {
  drvm: string;
  name: string;
  onClose: () => void;
}) {
  const t = useTranslations('drvmSettings');
  const { data, error, refresh } = usePolledQuery({ query: DrvmSettingsQuery, variables: { drvm } });
  const [operation, setOperation] = useState<string | null>(null);
  return (
    <Dialog title={t('title', { name })} onClose={onClose} size="lg" operation={operation}>
      {data ? (
        <Stack>
          <RulesForm drvm={drvm} rules={data.drvmRules} onChanged={refresh} onMending={setOperation} />
          <LeaseForm drvm={drvm} lease={data.lease ?? null} onChanged={refresh} />
        </Stack>
      ) : (
        <Awaited error={error} onRetry={refresh} height={360} />
      )}
    </Dialog>
  );
}

function RulesForm({
  drvm,
  rules,
  onChanged,
  onMending,
}: {
  drvm: string;
  rules: Settings['drvmRules'];
  onChanged: () => void;
  onMending: (operation: string) => void;
}) {
  const t = useTranslations('drvmSettings');
  const { reason: reasonOf } = useWords();
  // What somebody else changes meanwhile shows in the fields that were not touched here.
  const [typed, setTyped] = useState<Partial<Rules>>({});
  const shown = { ...inWords(rules), ...typed };
  const [{ error, fetching }, set] = useMutation(SetDrvmRulesMutation);
  const [{ error: notMended, fetching: isMending }, mend] = useMutation(MendDrvmRulesMutation);
  const submit = async (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const form = event.currentTarget;
    const lists = Object.fromEntries(RULES.map((rule) => [rule, listOf(shown[rule])]));
    const { data } = await set({ drvm, generation: rules.generation, rules: lists });
    if (data) {
      form.reset();
      setTyped({});
      notifyDone(t('rulesKept'));
    }
    onChanged();
  };
  return (
    <form onSubmit={submit}>
      <Fieldset legend={t('rules')}>
        <Stack>
          {RULES.map((rule) => (
            <TextInput
              key={rule}
              label={t(`${rule}.label`)}
              description={t(`${rule}.hint`)}
              value={shown[rule]}
              onChange={(event) => setTyped({ ...typed, [rule]: event.currentTarget.value })}
            />
          ))}
          {rules.broken.length > 0 && (
            <Alert color="orange" title={t('broken')}>
              <Stack gap="xs" align="flex-start">
                <List size="sm">
                  {rules.broken.map(({ node, rule, reason }) => (
                    <List.Item key={`${node}/${rule}`}>{`${node}: ${reasonOf(reason, rule)}`}</List.Item>
                  ))}
                </List>
                <Button
                  size="xs"
                  variant="light"
                  loading={isMending}
                  onClick={async () => {
                    const { data } = await mend({ drvm });
                    if (data) onMending(data.mendDrvmRules.id);
                  }}
                >
                  {t('mend')}
                </Button>
              </Stack>
            </Alert>
          )}
          <Refusal error={error ?? notMended} />
          <Group justify="flex-end">
            <Button type="submit" loading={fetching}>
              {t('keepRules')}
            </Button>
          </Group>
        </Stack>
      </Fieldset>
    </form>
  );
}

function LeaseForm({
  drvm,
  lease,
  onChanged,
}: {
  drvm: string;
  lease: NonNullable<Settings['lease']> | null;
  onChanged: () => void;
}) {
  const t = useTranslations('drvmSettings');
  const moment = useMoment();
  const [days, setDays] = useState<Quantity>(30);
  const [error, setError] = useState<CombinedError>();
  const [, set] = useMutation(SetLeaseMutation);
  const [, extend] = useMutation(ExtendLeaseMutation);
  const [, remove] = useMutation(RemoveLeaseMutation);
  const seconds = Math.round(Number(days) * DAY_S);
  const done = async (asked: Promise<{ error?: CombinedError }>) => {
    const response = await asked;
    setError(response.error);
    onChanged();
  };
  const generation = lease?.generation;
  return (
    <Fieldset legend={t('lease')}>
      <Stack>
        <Text size="sm">
          {lease
            ? t(lease.state === 'ended' ? 'ended' : 'until', { at: moment(lease.endsAt) })
            : t('endless')}
        </Text>
        <Group align="flex-end">
          <QuantityInput
            kind="whole"
            label={t('days')}
            value={days}
            onChange={setDays}
            min={1}
            max={3650}
            w={120}
          />
          <Button
            variant="light"
            disabled={!(seconds > 0)}
            onClick={() =>
              done(
                lease
                  ? extend({ drvm, generation, bySeconds: seconds })
                  : set({ drvm, lease: { forSeconds: seconds } }),
              )
            }
          >
            {t(lease ? 'extend' : 'endIn')}
          </Button>
          {lease && (
            <Button variant="subtle" onClick={() => done(remove({ drvm, generation }))}>
              {t('noEnd')}
            </Button>
          )}
        </Group>
        <Refusal error={error} />
      </Stack>
    </Fieldset>
  );
}

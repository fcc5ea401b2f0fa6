'use client';
import { Anchor, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import type { ServicesQuery as Services } from '@/gen/graphql';
import { ControlServiceMutation, ServiceLogsQuery, ServicesQuery } from '@/graphql/services';
import { useErrorText } from '@/i18n/use-error-text';
import { applicationHref } from '@/parts/application-button';
import { Dialog } from '@/parts/dialog';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import Link from '@/parts/link';
import { jobHref } from '@/parts/links';
import { Refusal } from '@/parts/refusal';
import { ScrollBox } from '@/parts/scroll-box';
import { Section } from '@/parts/section';
import { Detail, Note, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { Tag } from '@/parts/tag';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { OutputText } from '../output-text';
import { ServiceDialog } from './service-dialog';

type Service = Services['services'][number];
type Action = 'logs' | 'restart' | 'stop' | 'remove';

const REFRESH_MS = 3_000;
const STATE_COLORS: Record<string, string> = { running: 'green', crashed: 'red', stopped: 'gray' };

export default function ServicesSection({
  drvm,
  hasAccounts,
  mayUse,
}: {
  drvm: { name: string; id: string };
  hasAccounts: boolean;
  mayUse: boolean;
}): ReactNode {
  const t = useTranslations('services');
  const variables = { drvm: drvm.id };
  const { data, refresh } = usePolledQuery({ query: ServicesQuery, variables }, REFRESH_MS);
  const [, control] = useMutation(ControlServiceMutation);
  const [isAdding, setAdding] = useState(false);
  const [chosen, choose] = useState<{ service: string; action: Action }>();
  if (!data || (data.services.length === 0 && !mayUse)) return null;
  const close = (): void => choose(undefined);
  const actionsOf = ({ state }: Service): Action[] =>
    state === 'stopped' ? ['logs', 'restart', 'remove'] : ['logs', 'restart', 'stop', 'remove'];
  return (
    <Section
      title={t('title')}
      aside={mayUse && <SmallButton onClick={() => setAdding(true)}>{t('add')}</SmallButton>}
    >
      {data.services.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ScrollBox label={t('list')}>
          <Table heads={[t('name'), t('state'), t('owner'), mayUse ? '' : null]}>
            {data.services.map((service) => (
              <tr key={service.name}>
                <Cells drvm={drvm} service={service} />
                {mayUse && (
                  <td>
                    <Group gap="xs">
                      {service.application && service.state === 'running' && (
                        <Anchor
                          href={applicationHref(drvm.id, service.application)}
                          target="_blank"
                          rel="noopener"
                          size="sm"
                        >
                          {t('open')}
                        </Anchor>
                      )}
                      {actionsOf(service).map((action) => (
                        <SmallButton
                          key={action}
                          variant="subtle"
                          aria-label={t(`actions.${action}.title`, { name: service.name })}
                          onClick={() => choose({ service: service.name, action })}
                        >
                          {t(`actions.${action}.label`)}
                        </SmallButton>
                      ))}
                    </Group>
                  </td>
                )}
              </tr>
            ))}
          </Table>
        </ScrollBox>
      )}
      {isAdding && (
        <ServiceDialog
          {...variables}
          hasAccounts={hasAccounts}
          onClose={() => setAdding(false)}
          onDone={refresh}
        />
      )}
      {chosen?.action === 'logs' && <LogsDialog {...variables} service={chosen.service} onClose={close} />}
      {chosen && chosen.action !== 'logs' && (
        <ConfirmDialog
          title={t(`actions.${chosen.action}.title`, { name: chosen.service })}
          what={t(`actions.${chosen.action}.what`)}
          does={t(`actions.${chosen.action}.label`)}
          act={() => control({ ...variables, ...chosen })}
          onClose={close}
          onDone={refresh}
        />
      )}
    </Section>
  );
}

function Cells({ drvm, service }: { drvm: { name: string; id: string }; service: Service }): ReactNode {
  const t = useTranslations('services');
  const moment = useMoment();
  const textOf = useErrorText();
  const { name, command, state, reason, detail, detailText, nextStartAt, restarts, user, sharedWith } =
    service;
  return (
    <>
      <th scope="row">
        <Anchor component={Link} href={jobHref(drvm, String(service.job))} inherit>
          {name}
        </Anchor>
        <Detail lineClamp={2}>{command}</Detail>
      </th>
      <td>
        <Tag color={STATE_COLORS[state] ?? 'yellow'}>{t(`states.${state}`)}</Tag> {reason}
        {detail && <Detail>{textOf(detailText ?? detail)}</Detail>}
        {state === 'crashed' && nextStartAt && <Detail>{t('nextStart', { at: moment(nextStartAt) })}</Detail>}
        {restarts > 0 && <Detail>{t('restarts', { count: restarts })}</Detail>}
      </td>
      <td>
        {user}
        {sharedWith && <Detail>{t('sharedWithProject', { project: sharedWith })}</Detail>}
      </td>
    </>
  );
}

function LogsDialog({
  onClose,
  ...variables
}: {
  drvm: string;
  service: string;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('services');
  const tJobs = useTranslations('jobs');
  const { data, error } = usePolledQuery(
    { query: ServiceLogsQuery, variables, requestPolicy: 'network-only' },
    REFRESH_MS,
  );
  const title = t('actions.logs.title', { name: variables.service });
  return (
    <Dialog title={title} size="xl" onClose={onClose}>
      <Refusal error={error} />
      {data && (
        <OutputText text={data.serviceLogs.text} label={title} placeholder={tJobs('noOutput')} isFollowing />
      )}
    </Dialog>
  );
}

import {
  IconAppWindow,
  IconChartHistogram,
  IconCode,
  IconDeviceDesktop,
  IconNotebook,
} from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { ApplicationJobInput } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { ActionButton } from './buttons';

export const APPLICATION_TITLES: Record<string, string> = {
  jupyterlab: 'JupyterLab',
  vscode: 'VS Code',
  rstudio: 'RStudio',
  desktop: 'Desktop',
};

/** The buttons on a card whose template names none. */
export const DEFAULT_APPLICATIONS = ['jupyterlab', 'vscode'];

/** Translates the built-in desktop's title. The other titles are product names, or the site's own text. */
export function useApplicationTitle(): (name: string, title?: string) => string {
  const t = useTranslations('applications');
  return (name, title = APPLICATION_TITLES[name] ?? name) =>
    name === 'desktop' && title === APPLICATION_TITLES.desktop ? t('desktop') : title;
}

const ICONS = new Map([
  ['jupyterlab', IconNotebook],
  ['vscode', IconCode],
  ['rstudio', IconChartHistogram],
  ['desktop', IconDeviceDesktop],
]);

/** @param job what it asks of the job queue, if it runs there */
export const applicationHref = (drvm: string, application: string, job?: ApplicationJobInput): string =>
  `${BASE_PATH}/open?${new URLSearchParams({ drvm, application, ...(job && { job: JSON.stringify(job) }) })}`;

export function ApplicationButton({
  drvm,
  application,
  title,
}: {
  drvm: string;
  application: string;
  title?: string;
}) {
  const titleOf = useApplicationTitle();
  const Icon = ICONS.get(application) ?? IconAppWindow;
  return (
    <ActionButton
      icon={Icon}
      component="a"
      href={applicationHref(drvm, application)}
      target="_blank"
      rel="noopener"
    >
      {titleOf(application, title)}
    </ActionButton>
  );
}

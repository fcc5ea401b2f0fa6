import { IconAppWindow, IconCode, IconNotebook } from '@tabler/icons-react';
import type { ApplicationJobInput } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { ActionButton } from './buttons';

export const APPLICATION_TITLES: Record<string, string> = { jupyterlab: 'JupyterLab', vscode: 'VS Code' };

const ICONS = new Map([
  ['jupyterlab', IconNotebook],
  ['vscode', IconCode],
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
  const Icon = ICONS.get(application) ?? IconAppWindow;
  return (
    <ActionButton
      icon={Icon}
      component="a"
      href={applicationHref(drvm, application)}
      target="_blank"
      rel="noopener"
    >
      {title ?? APPLICATION_TITLES[application] ?? application}
    </ActionButton>
  );
}

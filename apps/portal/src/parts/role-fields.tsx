import { Select } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useViewer } from '@/session/session';
import { Note } from './small';

const ROLES_OF_DEPARTMENT = ['member', 'tenant-admin', 'auditor'] as const;
const ROLES_OF_CLUSTER = ['supra-admin', 'auditor'] as const;

/** What somebody, or a program, may do, and where. */
export interface Rights {
  /** Null: the whole cluster. */
  tenant: string | null;
  role: string;
}

/** The rights that the viewer may give: a department's administrator gives those of the own department. */
export function RoleFields({
  departments,
  rights: { tenant, role },
  onChange,
}: {
  departments: readonly string[];
  rights: Rights;
  onChange: (rights: Rights) => void;
}) {
  const t = useTranslations('departments');
  const tShell = useTranslations('shell');
  const isSupra = useViewer().role === 'supra-admin';
  const roles = tenant === null ? ROLES_OF_CLUSTER : ROLES_OF_DEPARTMENT;
  return (
    <>
      {isSupra && (
        <Select
          label={t('department')}
          data={[{ value: '', label: t('wholeCluster') }, ...departments]}
          value={tenant ?? ''}
          onChange={(value) => onChange({ tenant: value || null, role: value ? 'member' : 'auditor' })}
          allowDeselect={false}
        />
      )}
      <Select
        label={t('role')}
        data={roles.map((value) => ({ value, label: tShell(`roles.${value}`) }))}
        value={role}
        onChange={(value) => value && onChange({ tenant, role: value })}
        allowDeselect={false}
      />
      <Note>{t(`roleHints.${role}`)}</Note>
    </>
  );
}

import { DrvsError, msg } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { DepartmentDialog } from '../../apps/portal/src/app/(portal)/departments/department-dialog.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const ignore = () => undefined;

describe('a refusal that names a field', () => {
  it.each([
    ['en', /^Name/, 'Create a department', /there is already a tenant named demo\./i],
    ['es', /^Nombre/, 'Crear un departamento', /ya existe un departamento llamado demo\./],
  ] as const)(
    'stands under that field in the language %s, until the field is edited',
    async (locale, label, action, text) => {
      const createTenant = ({ name }) => {
        throw new DrvsError('AlreadyExists', msg`there is already a tenant named ${name}`, { field: 'name' });
      };
      await show(<DepartmentDialog department={null} onClose={ignore} onDone={ignore} />, {
        locale,
        api: { createTenant },
      });
      const name = screen.getByLabelText(label);
      await fill(name, 'demo');
      await user.click(screen.getByRole('button', { name: action }));
      const refusal = await screen.findByText(text);
      expect(name.getAttribute('aria-errormessage')).toBe(refusal.id);

      await fill(name, 'demo-2');
      await waitFor(() => expect(screen.queryByText(text)).toBeNull());
    },
  );
});

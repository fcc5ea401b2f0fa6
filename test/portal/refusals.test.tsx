import { DrvsError, msg, verdictOf } from '@drvs/contracts';
import { adviceFor } from '@drvs/policy';
import { describe, expect, it } from '@jest/globals';
import DepartmentDialog from '../../apps/portal/src/app/(portal)/departments/department-dialog.js';
import HealthPanel from '../../apps/portal/src/app/(portal)/nodes/health-panel.js';
import { Refusal } from '../../apps/portal/src/parts/refusal.js';
import { Rejected } from '../../apps/portal/src/parts/rejected.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const ignore = () => undefined;

describe('a refusal that names a field', () => {
  it.each([
    ['en', /^Name/, 'Create a department', /there is already a department named demo\./i],
    ['es', /^Nombre/, 'Crear un departamento', /ya existe un departamento llamado demo\./],
  ] as const)(
    'stands under that field in the language %s, until the field is edited',
    async (locale, label, action, text) => {
      const createTenant = ({ name }) => {
        throw new DrvsError('AlreadyExists', msg`there is already a department named ${name}`, {
          field: 'name',
        });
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

describe('in Spanish', () => {
  it("a finding of doctor is translated, also where it quotes a node's note", async () => {
    const note = msg`${'linux'}: ${'the agent does not run as root. Run it as root on a Linux host.'}`;
    const verdict = verdictOf('warning', note, msg`For linux DRVMs, see docs/operating/linux-nodes.md.`);
    const diagnose = { isHealthy: true, findings: [{ check: 'checkpoints', subject: 'node1', ...verdict }] };
    await show(<HealthPanel />, { locale: 'es', api: { diagnose, failureMode: 'manual' } });
    const row = (await screen.findByText(/^linux: el agente no se ejecuta como root/)).closest('tr');
    expect(row.textContent).toMatch(/puntos de control.*Para .*linux-nodes\.md/);
  });

  it('a refused placement says which rule excluded the nodes, and which devices are short', async () => {
    const details = {
      nodes: { wanted: 2, qualify: 1, total: 3 },
      rules: [{ rule: 'trait-missing', nodes: 2 }],
      shortDevices: [{ type: 'gpu', requested: 2, available: 0 }],
    };
    await show(<Refusal error={{ code: 'InsufficientResources', message: '', details }} />, { locale: 'es' });
    const { textContent } = screen.getByRole('alert');
    expect(textContent).toContain('Se piden 2 nodos; cumplen los requisitos 1 de 3.');
    expect(textContent).toContain('Se descartaron 2 nodos. Motivo: le falta un rasgo pedido.');
    expect(textContent).toContain('Dispositivos gpu: se piden 2 y hay 0 libres.');
  });

  it("a planner's rejection is translated with its advice", async () => {
    const rejection = { what: 'node1', reason: '', rule: 'would-be-hot', advice: adviceFor('would-be-hot') };
    await show(<Rejected title="1" of={[rejection]} />, { locale: 'es' });
    expect((await screen.findByText(/espere a que baje/)).textContent).toBe(
      'node1: quedaría demasiado cargado – espere a que baje la carga, o agregue un nodo',
    );
  });
});

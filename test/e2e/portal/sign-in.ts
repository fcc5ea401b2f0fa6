import { expect, it } from '@jest/globals';
import { axeViolations, untilHydrated, visit } from '../../support/browser.js';
import { startIdentityProvider } from '../../support/identity-provider.js';
import { totpCode } from '../../support/totp.js';
import { create, createUser, member, newContext, open, stack, supra, withAula } from './site.js';

export function signInTests() {
  withAula();

  it('asks who one is, and says so when it is wrong', async () => {
    await using context = await newContext();
    const page = await context.newPage();
    await page.goto(`${stack.url}/drvms`);
    await page.waitForURL(/\/login\?next=/);
    await untilHydrated(page);
    await page.locator('input[autocomplete=username]').fill('supra');
    await page.locator('input[autocomplete=current-password]').fill('not it');
    await page.locator('button[type=submit]').click();
    await page.getByText('Incorrect username or password.').waitFor();
    await page.locator('input[autocomplete=current-password]').fill(supra.password);
    await page.locator('button[type=submit]').click();
    await page.waitForURL(/\/drvms$/);
  }, 60_000);

  it('gives a person tokens for programs, and another password', async () => {
    const paula = await createUser('paula', 'member', 'demo');
    const page = await open(paula);
    await page.getByRole('button', { name: 'paula' }).click();
    await page.getByRole('menuitem', { name: 'Your account' }).click();
    await page.getByRole('button', { name: 'New token' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Name').fill('nightly');
    await dialog.getByRole('button', { name: 'Create token' }).click();
    const token = await dialog.getByTestId('secret').textContent();
    await dialog.getByRole('button', { name: 'Done' }).click();
    const whoAmI = async () => {
      const headers = { authorization: `Bearer ${token}` };
      return (await fetch(`${stack.url}/api/v1/auth/me`, { headers })).status;
    };
    expect(await whoAmI()).toBe(200);
    await page.getByRole('button', { name: 'Revoke nightly' }).click();
    await dialog.getByRole('button', { name: 'Revoke' }).click();
    await page.getByText('No active tokens.').waitFor();
    expect(await whoAmI()).toBe(401);

    const change = async (present: string) => {
      await page.getByRole('textbox', { name: 'Current password' }).fill(present);
      await page.getByLabel('New password').fill('another one of mine');
      await page.getByRole('button', { name: 'Change password' }).click();
    };
    await change('not it');
    await page.getByRole('main').getByRole('alert').waitFor();
    await change(paula.password);
    await page.waitForURL(/\/login/);
    await untilHydrated(page);
    await page.locator('input[autocomplete=username]').fill('paula');
    await page.locator('input[autocomplete=current-password]').fill('another one of mine');
    await page.locator('button[type=submit]').click();
    await page.getByRole('heading', { name: 'My DRVMs' }).waitFor();
  }, 90_000);

  it('takes an invited person from the link to a password and a second factor, without inline scripts', async () => {
    await create('users', { name: 'lia@uni.edu', role: 'member', tenant: 'demo', withoutPassword: true });
    const { url } = await create<{ url: string }>('users/lia@uni.edu/links', { purpose: 'invitation' });
    const password = 'elegida por mí misma';
    await using context = await newContext({ locale: 'es-AR' });
    const page = await context.newPage();
    const violations: string[] = [];
    page.on(
      'console',
      (message) => /Content.Security.Policy/i.test(message.text()) && violations.push(message.text()),
    );
    await visit(page, url);
    await page.getByLabel('Contraseña nueva').fill(password);
    await page.getByRole('button', { name: 'Guardar e ingresar' }).click();
    await page.getByRole('button', { name: 'lia@uni.edu' }).waitFor();

    await visit(page, `${stack.url}/account`);
    const tarball = `${stack.url}/api/v1/downloads/drvs-cli.tgz`;
    await page.getByText(`npm install -g ${tarball} drvs login ${stack.url}`, { exact: true }).waitFor();
    const download = page.getByRole('link', { name: 'Descargar drvs-cli.tgz' });
    expect(await download.evaluate((link: HTMLAnchorElement) => link.href)).toBe(tarball);
    await page.getByRole('button', { name: 'Configurar' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.locator('input[autocomplete=current-password]').fill(password);
    await dialog.getByRole('button', { name: 'Continuar' }).click();
    await dialog
      .getByLabel('Código de un solo uso')
      .fill(totpCode((await dialog.getByTestId('totp-secret').textContent())!, 1));
    await dialog.getByRole('button', { name: 'Activar' }).click();
    const [recoveryCode] = (await dialog.getByTestId('secret').textContent())!.split('\n');

    await page.goto(url);
    await page.getByText('Ya se usó.').waitFor();
    await visit(page, `${stack.url}/login?name=lia@uni.edu`);
    await page.locator('input[autocomplete=current-password]').fill(password);
    await page.locator('button[type=submit]').click();
    await page.getByLabel('Código de un solo uso').fill(recoveryCode!);
    await page.locator('button[type=submit]').click();
    await page.getByRole('button', { name: 'lia@uni.edu' }).waitFor();
    expect(violations).toEqual([]);
  }, 90_000);

  it('lets people sign in by the identity provider of their institution', async () => {
    const provider = await startIdentityProvider(`${stack.url}/api/v1/auth/oidc/callback`);
    try {
      const page = await open(supra, '/settings');
      await page.getByRole('button', { name: /^Edit: Identity provider/ }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Enable single sign-on').click();
      await dialog.getByLabel('Button label').fill('Campus');
      await dialog.getByLabel('Issuer').fill(provider.issuer);
      await dialog.getByLabel('Client ID').fill(provider.clientId);
      await dialog.getByLabel('Client secret').fill(provider.clientSecret);
      expect(await axeViolations(page)).toEqual([]);
      await dialog.getByRole('button', { name: 'Save' }).click();
      await page.getByText(`Campus (${provider.issuer})`).waitFor();
      await create('users', { name: 'ines', role: 'member', tenant: 'demo', withoutPassword: true });

      const signInAs = async (name: string) => {
        const context = await newContext();
        const hers = await context.newPage();
        await hers.goto(`${stack.url}/login?next=%2Fdrvms`);
        await hers.getByRole('link', { name: 'Sign in with Campus' }).click();
        await hers.locator('input[name=login]').fill(name);
        await hers.locator('input[name=password]').fill('hers alone');
        await hers.locator('button[type=submit]').click();
        await hers.getByRole('button', { name: 'Continue' }).click();
        return hers;
      };
      const hers = await signInAs('ines');
      await hers.waitForURL(/\/drvms$/);
      await hers.getByRole('link', { name: 'aula' }).waitFor();
      await hers.context().close();
      // Neither who was not added, nor who has the name of an administrator.
      for (const [name, refusal] of [
        ['nobody', 'You do not have an account yet'],
        ['supra', 'Your username belongs to another account'],
      ] as const) {
        const his = await signInAs(name);
        await his.getByText(refusal).waitFor();
        await his.context().close();
      }
    } finally {
      await provider.stop();
    }
  }, 120_000);

  it('stays on the site after a sign-in whose return path names another host', async () => {
    await using context = await newContext();
    const page = await context.newPage();
    await visit(page, `${stack.url}/login?next=/%09/localhost:${new URL(stack.url).port}/drvms`);
    await page.locator('input[autocomplete=username]').fill(member.name);
    await page.locator('input[autocomplete=current-password]').fill(member.password);
    await page.locator('button[type=submit]').click();
    await page.waitForURL((url) => !url.search.includes('localhost'));
    expect(page.url()).toBe(`${stack.url}/`);
  });
}

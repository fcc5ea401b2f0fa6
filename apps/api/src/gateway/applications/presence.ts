/**
 * A script for an application's page. It requests its own URL again when a person types, clicks or scrolls, and then
 * tells them if a process of theirs was killed for lack of memory: the application only says that its kernel has died.
 * It also asks once for a restart when the software environment has changed, and warns before a class ends.
 */

import type { ServerResponse } from 'node:http';
import type { ClassWarning } from '../class-warning.js';

export const PRESENCE_PATH = '/.drvs/presence.js';
export const MEMORY_KILLS_PATH = '/.drvs/memory-kills';
export const PRESENCE_TAG = `<script src="${PRESENCE_PATH}"></script>`;
const RESTART_NOTICES = {
  en: 'DRVS: the software has changed. New kernels have it, but new widgets and extensions need a restart of JupyterLab. Save your work, choose File > Shut Down, and reload this page.',
  es: 'DRVS: el software cambió. Los kernels nuevos ya lo tienen, pero los widgets y las extensiones nuevos requieren reiniciar JupyterLab. Guarde su trabajo, elija File > Shut Down y vuelva a cargar esta página.',
};
const NOTICES = {
  en: 'DRVS: a process of yours, such as a kernel, was killed because the memory ran out. Close other notebooks, use less data at a time, or get more memory: a larger job if this runs as one, or else a larger DRVM.',
  es: 'DRVS: se terminó un proceso suyo, por ejemplo un kernel, porque se agotó la memoria. Cierre otros cuadernos, use menos datos a la vez o consiga más memoria: un trabajo más grande si esto se ejecuta como trabajo o, si no, una DRVM más grande.',
};
const SCRIPT = `{
  let next = 0, kills, timer, wasOutdated, classStage;
  const tell = (texts) => {
    document.getElementById('drvs-notice')?.remove();
    const notice = document.body.appendChild(document.createElement('div'));
    notice.id = 'drvs-notice';
    notice.role = 'alert';
    notice.style.cssText = 'position:fixed;z-index:9999;inset:auto 0 0;padding:12px 16px;font:15px sans-serif;color:#000;background:#ffe08a';
    const isSpanish = navigator.language.startsWith('es');
    const close = document.createElement('button');
    close.textContent = isSpanish ? 'Cerrar' : 'Close';
    close.onclick = () => notice.remove();
    notice.append(texts[isSpanish ? 'es' : 'en'], ' ', close);
  };
  const check = async () => {
    timer = undefined;
    const response = await fetch('${MEMORY_KILLS_PATH}');
    if (!response.ok) return;
    const { count, isOutdated, classWarning } = await response.json();
    if (isOutdated && !wasOutdated) tell(${JSON.stringify(RESTART_NOTICES)});
    if (count > kills) tell(${JSON.stringify(NOTICES)});
    if (classWarning && classWarning.stage !== classStage)
      tell({ en: 'DRVS: ' + classWarning.en, es: 'DRVS: ' + classWarning.es });
    [kills, wasOutdated, classStage] = [count, isOutdated, classWarning?.stage];
  };
  const report = () => {
    timer ??= setTimeout(check, 3000);
    if (Date.now() < next) return;
    next = Date.now() + 5000;
    fetch('${PRESENCE_PATH}');
  };
  for (const type of ['keydown', 'pointerdown', 'wheel']) addEventListener(type, report, { capture: true, passive: true });
  check();
}`;

function send(response: ServerResponse, type: string, text: string): void {
  response
    .writeHead(200, { 'content-type': `${type}; charset=utf-8`, 'cache-control': 'no-store' })
    .end(text);
}

export const sendPresenceScript = (response: ServerResponse): void =>
  send(response, 'text/javascript', SCRIPT);

export const sendMemoryKills = (
  response: ServerResponse,
  kills: { count: number; classWarning?: ClassWarning },
): void => send(response, 'application/json', JSON.stringify(kills));

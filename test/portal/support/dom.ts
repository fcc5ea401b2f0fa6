// Gives this process the globals of a browser, from happy-dom.
import { GlobalWindow } from 'happy-dom';

/** Node has these too, but its own do not know the DOM. */
const REPLACED = ['navigator', 'FormData', 'Event', 'CustomEvent', 'localStorage', 'sessionStorage'];

function namesOf(object: object): string[] {
  if (object === Object.prototype) return [];
  return [...Object.getOwnPropertyNames(object), ...namesOf(Object.getPrototypeOf(object))];
}

const window = new GlobalWindow({ url: 'http://localhost/' });
for (const name of namesOf(window)) {
  if (name in globalThis && !REPLACED.includes(name)) continue;
  const isMethod = /^[a-z]/.test(name) && typeof window[name] === 'function';
  const get = () => (isMethod ? window[name].bind(window) : window[name]);
  Object.defineProperty(globalThis, name, { get, configurable: true });
}

// The globals of a browser, from happy-dom. Test files share a process, so the globals can be removed again.
import { createRequire } from 'node:module';

/** Node has these too, but its own do not know the DOM. */
const REPLACED = ['navigator', 'FormData', 'Event', 'CustomEvent'];

/** One for the process: React and Testing Library keep the first that they see. */
let window;
/** @type {Map<string, PropertyDescriptor | undefined>} */
const originals = new Map();

function namesOf(object) {
  if (object === Object.prototype) return [];
  return [...Object.getOwnPropertyNames(object), ...namesOf(Object.getPrototypeOf(object))];
}

export function installDom() {
  window ??= new (createRequire(import.meta.url)('happy-dom').GlobalWindow)({ url: 'http://localhost/' });
  for (const name of namesOf(window)) {
    if (originals.has(name) || (name in globalThis && !REPLACED.includes(name))) continue;
    originals.set(name, Object.getOwnPropertyDescriptor(globalThis, name));
    const isMethod = /^[a-z]/.test(name) && typeof window[name] === 'function';
    const get = () => (isMethod ? window[name].bind(window) : window[name]);
    Object.defineProperty(globalThis, name, { get, configurable: true });
  }
}

export function removeDom() {
  for (const [name, original] of originals) {
    if (original) Object.defineProperty(globalThis, name, original);
    else delete globalThis[name];
  }
  originals.clear();
}

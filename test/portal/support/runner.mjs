import ChildProcesses from '../../runner/child-processes.mjs';

/**
 * Component tests share no process with other files. Libraries look for a DOM once, when they are loaded, and React
 * may still use it just after a test has ended.
 */
export default class ComponentsApart extends ChildProcesses {
  async runTests(tests, ...listeners) {
    const byEnding = Map.groupBy(tests, ({ path }) => path.endsWith('.tsx'));
    await Promise.all(Array.from(byEnding.values(), (files) => super.runTests(files, ...listeners)));
  }
}

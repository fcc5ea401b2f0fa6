import { expect, test } from '@jest/globals';
import { AgentMethods } from './agent-channel.js';
import { ContainerMethods } from './container-control.js';
import {
  hasTag,
  isContainerMethod,
  isRepeatable,
  LINK_METHODS,
  methodsTagged,
  methodsWhere,
  policyOf,
} from './method-lookup.js';

const names = (text) => text.split(/\s+/).sort();

test('each method has the expected rights', () => {
  expect(Object.groupBy(Object.keys(ContainerMethods).sort(), (method) => policyOf(method).rights)).toEqual({
    task: names(`process.acknowledge process.authorize process.awaitInputRoom process.detach process.input
      process.deleteOutput process.kill process.output process.readOutput`),
    console: names('console.attach console.close console.input console.resize'),
    person: names(
      `application.list application.memoryKills application.stop console.list job.control job.output job.script
      crontab.read service.control service.list`,
    ),
    account: names(
      `application.launch application.start console.open job.submit job.submitLike port.connect process.start stream.open
      crontab.write service.add`,
    ),
    file: names(`file.list file.makeDirectory file.read file.readTree file.remove file.rename file.setMode file.stat
      file.write file.writeTree`),
    api: names(`account.limitDisk account.list account.listFolders account.reassign
      archive.beginExport archive.beginImport archive.checkImport archive.commitImport archive.endExport
      archive.read archive.write
      container.connect container.status container.stop container.update
      device.move home.move memory.answer pool.usage system.suspend task.checkMoves
      guest.connectScreen guest.control guest.copyDisk guest.grow guest.growDisks guest.list guest.listSnapshots
      guest.skipShutdown guest.snapshot
      job.borrow job.offer job.dailyUsage job.export job.import job.projectCharges job.report
      job.countOfDepartment job.previewRequeue job.show job.usage
      job.answerHistory job.areKept job.listUncopied
      job.endTasksOn job.list job.listUnfit job.listUnsavable job.planDrain job.requeueOn job.reserve job.resumeInPlace job.save job.saved
      port.write service.shutDown stream.close stream.read stream.write
      process.importOutput process.list process.listEnded process.migrate process.wait`),
  });
});

test('a manager can only end, move or control the work of a site account', () => {
  expect(methodsTagged('controlOnly')).toEqual(
    names('job.control process.kill process.migrate service.control'),
  );
});

test('a gateway may call only streams and applications, which it can retry and send on a direct link', () => {
  const methods = methodsTagged('gateway');
  expect(methods).toEqual(
    names('application.memoryKills application.start stream.close stream.open stream.read stream.write'),
  );
  expect(methods.filter((method) => isRepeatable(method, {}) && LINK_METHODS.includes(method))).toEqual(
    methods,
  );
});

test('a call is repeated only if it cannot take effect twice', () => {
  expect(isRepeatable('file.write', { offset: 0 })).toBe(true);
  expect(isRepeatable('console.input', { requestKey: 'a' })).toBe(false);
  expect(isRepeatable('process.start', {})).toBe(false);
  expect(isRepeatable('process.start', { requestKey: 'a' })).toBe(true);
});

test.each([
  ['retry', 'with-key', 'requestKey'],
  ['retry', 'resume', 'offset'],
  ['rights', 'task', 'pid'],
  ['rights', 'console', 'console'],
])('methods with the %s "%s" have the parameter %s', (field, value, parameter) => {
  const methods = methodsWhere((policy) => policy[field] === value);
  expect(methods).not.toEqual([]);
  expect(methods.filter((method) => !ContainerMethods[method].params.shape[parameter])).toEqual([]);
});

test.each(['job.unknown', 'constructor', '__proto__', ''])('the unknown method "%s" is refused', (method) => {
  expect(() => policyOf(method)).toThrow('a container has no method');
  expect(() => isRepeatable(method, { requestKey: 'a' })).toThrow('a container has no method');
  expect(hasTag(method, 'controlOnly')).toBe(false);
});

test('agents and containers share no method name, since tags are looked up by name', () => {
  expect(Object.keys(AgentMethods).filter(isContainerMethod)).toEqual([]);
});

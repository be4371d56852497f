// Runs the tests that LangGraph has for each store of checkpoints (langgraph_suite.js). They repeat no
// failed command, so no node is killed.
import { startVitest } from 'vitest/node';
import { check } from './program.js';

const tests = 718; // a suite that breaks while it loads has no failed tests
const vitest = await startVitest('test', [], {
  root: import.meta.dirname,
  include: ['langgraph_suite.js'],
  globals: true, // the suite does not import describe and expect
  watch: false,
  cache: false,
  reporters: [{ onUserConsoleLog: ({ content }) => console.error(content) }], // only checks go to run.sh
  testTimeout: 30_000,
  hookTimeout: 30_000,
});

let passed = 0;
for (const file of vitest.state.getTestModules()) {
  passed += [...file.children.allTests('passed')].length;
  for (const error of file.errors()) console.error(error.message);
  for (const suite of file.children.allSuites()) {
    for (const error of suite.errors()) console.error(`${suite.fullName}: ${error.message}`);
  }
  for (const test of file.children.allTests('failed')) {
    console.error(`${test.fullName}: ${test.result().errors[0].message}`);
  }
}
check('checkpoints: the validation suite passes', passed === tests, `${passed} of ${tests}`);
await vitest.close();

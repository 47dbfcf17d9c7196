// Reads the reports of the suites in a folder, prints how many tests passed, and writes summary.txt beside them.
import { readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'

const [folder, ...suites] = process.argv.slice(2)

/** A test: the file it is in, its name, whether it passed, and else the first line of why not. */
const readers = {
  conformance: (report) =>
    report.testResults.flatMap(({ name: file, message, assertionResults: tests }) =>
      tests.map(({ fullName: name, status, failureMessages: [why = message] }) => ({
        file: relative('tests', file.slice(file.lastIndexOf('/tests/') + 1)), name, status, why,
      }))),
  dynalite: ({ tests, pending, failures }) => {
    const skipped = new Set(pending.map((test) => test.fullTitle))
    const hooks = failures.filter((failure) => !tests.some((test) => test.fullTitle === failure.fullTitle))
    return [...tests, ...hooks].map(({ file, fullTitle: name, err }) => ({
      file: file.slice(file.lastIndexOf('/test/') + 6), name,
      status: skipped.has(name) ? 'skipped' : err.message === undefined ? 'passed' : 'failed', why: err.message,
    }))
  },
}

const lines = []
let missing = false
for (const suite of suites) {
  let tests
  try {
    tests = readers[suite](JSON.parse(readFileSync(join(folder, `${suite}.json`))))
  } catch (error) {
    console.error(`${suite} left no report (${error.message}); see ${join(folder, `${suite}.log`)}`)
    missing = true
    continue
  }
  const passed = tests.filter((test) => test.status === 'passed')
  const summary = `${suite}: ${passed.length} of ${tests.length} passed`
  console.log(summary)
  lines.push(summary, '')
  for (const { file, name, status, why } of tests) {
    if (status !== 'passed') lines.push(`${file}: ${name}`, `    ${status}: ${(why ?? '').split('\n')[0]}`)
  }
  lines.push('')
}
writeFileSync(join(folder, 'summary.txt'), lines.join('\n'))
process.exitCode = missing ? 1 : 0

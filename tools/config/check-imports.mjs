/**
 * `node check-imports.mjs [--max-depth=N] PATH…` applies the rules of dependency-cruiser.cjs, and refuses import cycles.
 * dependency-cruiser's own rule for cycles searches the graph once for each import, which takes a quarter of its time.
 */
import { parseArgs } from 'node:util'
import { cruise, format } from 'dependency-cruiser'
import configuration from './dependency-cruiser.cjs'

const { values, positionals } = parseArgs({ options: { 'max-depth': { type: 'string' } }, allowPositionals: true })
const { forbidden, options } = configuration
const { output: result } = await cruise(positionals, {
  ...options,
  maxDepth: Number(values['max-depth'] ?? 0),
  validate: true,
  ruleSet: { forbidden },
})
const { output, exitCode } = await format(result, { outputType: 'err' })
const cycles = findCycles(result.modules)
process.stdout.write(output + cycles.map((cycle) => `  error no-cycles: ${cycle.join(' → ')}\n`).join(''))
process.exitCode = exitCode === 0 && cycles.length === 0 ? 0 : 1

/** One cycle for each back edge of a depth-first search, as a list of files that begins and ends with the same one. */
function findCycles(modules) {
  const unvisited = new Map(modules.map(({ source, dependencies }) => [source, dependencies]))
  const [path, cycles] = [[], []]
  const visit = (file) => {
    if (path.includes(file)) cycles.push([...path.slice(path.indexOf(file)), file])
    const dependencies = unvisited.get(file)
    if (!unvisited.delete(file)) return
    path.push(file)
    for (const { resolved } of dependencies) visit(resolved)
    path.pop()
  }
  for (const { source } of modules) visit(source)
  return cycles
}

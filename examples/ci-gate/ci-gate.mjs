/** Fails when the units of a folder would not fit into a cluster. See README.md. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describeTaskReason, explain, fleetRankOnly, planCluster, unitFromText } from '@cluster/scheduler'
import { checkUnit } from '@cluster/unit-file'

const [clusterFile, folder] = process.argv.slice(2)
if (folder === undefined) {
  console.error('usage: node ci-gate.mjs CLUSTER.json FOLDER')
  process.exitCode = 2
} else {
  try {
    process.exitCode = gate(JSON.parse(readFileSync(clusterFile, 'utf8')), folder)
  } catch (error) {
    console.error(error.message)
    if (error.hint !== undefined) console.error(error.hint)
    process.exitCode = 1
  }
}

function gate({ machines, units }, folder) {
  const placedOn = new Map(units.map(({ name, machine }) => [name, machine]))
  const running = units.map(({ name, text, machine }) => unitFromText(name, text, { machine }))
  // A file of the folder is a new unit, or a new text for one that runs.
  const files = readdirSync(folder)
    .filter((name) => /\.(service|socket|timer|mount|path|target)$/.test(name))
    .sort()
    .map((name) => ({ name, path: join(folder, name), text: readFileSync(join(folder, name)) }))
  // What fleetctl would refuse to submit has no place either.
  const refused = files.map((file) => checkUnit(file.name, [file])).filter(({ ok }) => !ok)
  for (const { error } of refused) {
    const place = error.place === undefined ? '' : `${error.place.path}:${error.place.line}: `
    console.log(`${place}${error.message}: ${error.remedy}`)
  }
  if (refused.length > 0) return 1
  const proposed = files.map(({ name, text }) => unitFromText(name, text, { machine: placedOn.get(name) }))
  const names = new Set(proposed.map(({ name }) => name))
  const before = planCluster({ machines, units: running, rankOnly: fleetRankOnly })
  const state = {
    machines,
    units: [...running.filter(({ name }) => !names.has(name)), ...proposed],
    rankOnly: fleetRankOnly,
  }
  const after = planCluster(state)

  for (const { kind, unit, machine, reason } of after.tasks)
    console.log(`${kind} ${unit} on ${machine}: ${describeTaskReason(reason)}`)
  const waited = new Set(before.unplaced)
  const failing = after.unplaced.filter((name) => names.has(name) || !waited.has(name))
  for (const name of failing) {
    console.log('')
    for (const line of explain(state, name).lines) console.log(line)
  }
  console.log(`\n${proposed.length} units proposed, ${failing.length} of all units would have no machine`)
  return failing.length === 0 ? 0 : 1
}

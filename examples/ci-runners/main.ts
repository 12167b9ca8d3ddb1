import assert from 'node:assert/strict'
import { createPlanner, type EngineTask, explain, unitFromData } from '@cluster/scheduler'

const machines = ['runner-1', 'runner-2'].map((id) => ({ id, metadata: {}, capacity: { cpu: 400 } }))
const build = (name: string, priority = 0) => unitFromData(name, { needs: { cpu: 200 }, priority })
const units = [build('nightly', -10), ...[5, 6, 7, 8, 9, 10].map((number) => build(`build-${number}`))]

const started: string[] = []
function start(tasks: readonly EngineTask[]): void {
  for (const { unit, machine } of tasks) {
    console.log(`${unit} starts on ${machine}`)
    started.push(unit)
  }
}

const planner = createPlanner({ machines, units })
start(planner.firstPlan.tasks)

// The runners are full, so the hotfix waits too, but at the head of the queue.
start(planner.apply({ kind: 'put-unit', unit: build('hotfix', 10) }).tasks)
console.log('waiting:', planner.unplaced().join(' '))
console.log(explain(planner, 'nightly').summary.join('\n'))

// Each build that ends makes room for the next one.
for (const unit of started) start(planner.apply({ kind: 'remove-unit', unit }).tasks)
assert.deepEqual(started.slice(4), ['hotfix', 'build-9', 'build-10', 'nightly'])

/** The transcripts of the README are runs of the planner. Their lines that begin with `#` are annotations. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { describeInstanceFailure, describeWait, groupOf, type Timers, type Write } from '../src/index.ts'
import { keepTimers, observeInstances } from '../src/planner/instances.ts'
import { createFakeCluster, group, short, versionOf } from './fake-cluster.ts'

/** The first block of text after a heading of the README, without its annotations. */
function transcriptUnder(heading: string): string {
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8')
  const [, section = ''] = readme.split(`\n### ${heading}\n`)
  return /```text\n(.*?)```/s.exec(section)?.[1]?.replace(/^#.*\n/gm, '') ?? ''
}

function describeWrite(write: Write): readonly string[] {
  switch (write.kind) {
    case 'application': {
      const { state, revisions = [] } = { ...write.after }
      const failure = state === 'rolling-back' ? revisions.at(-1)?.failure : undefined
      const why = failure ? ` (${failure.unit}: ${describeInstanceFailure(failure.reason)})` : ''
      return state === write.before.state ? [] : [`${write.name} is ${state}${why}`]
    }
    case 'steps': {
      const { steps = [], waitsFor, quiesce } = { ...write.after }
      const names = steps.map(({ kind, unit }) => `${kind} ${unit}`).join(', ') || 'none'
      const asked = quiesce?.filter(({ mayStart }) => !mayStart).map(({ unit }) => `; asks to quiesce ${unit}`) ?? []
      return [
        `steps of ${write.group}: ${names}${asked.join('')}${waitsFor ? `; waits: ${describeWait(waitsFor)}` : ''}`,
      ]
    }
    case 'create':
      return [`create ${write.unit} with ${versionOf(write.text)}`]
    case 'text':
      return [`give ${write.unit} the text ${versionOf(write.after)}`]
    case 'owner':
      return []
    default:
      return [`${write.kind} ${write.unit}`]
  }
}

/** A cluster whose `record` gives the leader's writes, and each change of an instance's phase or machine. */
function createRecordedCluster() {
  const lines: string[] = []
  const phases = new Map<string, string>()
  // The planner drops the timers of a group that has nothing to do, so the transcript keeps a copy.
  const timers: Timers = new Map()
  let beganMs: number | undefined
  const say = (who: string, text: string): void => {
    if (beganMs === undefined) return
    const seconds = `${(cluster.state.nowMs - beganMs) / 1000}`.padStart(2)
    lines.push(`${seconds} s  ${who.padEnd(6)}  ${text.replaceAll('.service', '')}\n`)
  }
  const cluster = createFakeCluster((write) => describeWrite(write).map((text) => say('leader', text)))
  function notePhases(): void {
    const { observation, state, units } = cluster
    for (const [name, kept] of cluster.timers) timers.set(name, kept)
    const round = { cluster: observation, timers, nowMs: state.nowMs, wallMs: state.nowMs, plannedSteps: new Map() }
    for (const name of new Set([...units.keys()].map(groupOf))) {
      const instances = observeInstances(round, name)
      keepTimers(round, name, instances)
      for (const { key, phase, machine } of instances) {
        const text = `${phase} on ${machine}`
        if (phases.get(key) !== text) say(short(key), text)
        phases.set(key, text)
      }
    }
  }
  function record(seconds: number): string {
    notePhases()
    beganMs ??= cluster.state.nowMs
    cluster.pass(seconds, notePhases)
    return lines.join('')
  }
  return { ...cluster, record }
}

const web = (version: string) => ({
  ...group('web@', version, 'Port=auto', 'MinReadySec=5', 'ReadyTimeoutSec=20', 'MaxSurge=1', 'DrainSec=0'),
  replicas: 2,
})

it('the README shows an update', () => {
  const { apply, commit, record } = createRecordedCluster()
  apply(web('v1'))
  commit([web('v2')])
  expect(record(60)).toBe(transcriptUnder('An update'))
})

it('the README shows a failed update', () => {
  const { apply, commit, record, sick } = createRecordedCluster()
  apply(web('v1'))
  commit([web('v2')])
  record(8)
  sick.add('web@1.service')
  record(20)
  sick.clear()
  expect(record(60)).toBe(transcriptUnder('A failed update'))
})

it('the README shows a drain with a job', () => {
  const { put, pass, record, machines, working } = createRecordedCluster()
  put('api', group('api', 'v1', 'MinReadySec=5'), { machine: 'm1' })
  put('report', group('report', 'v1', '[Service]\nType=oneshot'), { machine: 'm1' })
  working.add('report.service')
  pass(10)
  machines.set('m1', 'draining')
  record(40)
  working.clear()
  expect(record(20)).toBe(transcriptUnder('A drain with a job'))
})

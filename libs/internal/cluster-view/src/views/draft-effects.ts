/** What saving a draft would do: where its unit would run, and what would restart or move. */

import {
  describePrediction,
  isTemplate,
  joinTruncated,
  type Prediction,
  predict,
  quadletSuffix,
  unprotectedText,
} from '@cluster/fleet-ops/internal'
import { groupOf } from '@cluster/rollout'
import {
  checkStandaloneUnit,
  classifyUnitChange,
  readOptionsOrEmpty,
  type UnitOption,
  withDefaultServiceSuffix,
} from '@cluster/unit-file/internal'
import { scenarioOf } from '../action-prediction.ts'
import type { Cluster } from '../cluster.ts'
import { note, toEffect } from '../prediction.ts'
import type { Tone } from '../status.ts'
import { countOf } from '../text.ts'
import { computedView } from '../view.ts'
import { findOwner } from './editor.ts'

type Effect = { readonly tone: Tone; readonly text: string; readonly details?: readonly string[] }

/** `before` is the text that the draft replaces. It counts for a file of an application, which the replica lacks. */
type DraftQuery = { readonly name: string; readonly text: string; readonly before?: string | undefined }

const listedMax = 8

/** Empty if the cluster would refuse the text. */
export const draftEffectsView = computedView((cluster, { name, text, before = '' }: DraftQuery): readonly Effect[] => {
  const unit = withDefaultServiceSuffix(name.trim())
  const owner = findOwner(cluster, unit)
  if (owner !== undefined) {
    const { application, group } = owner
    const details = [`"fleetctl diff ${application.name}/" shows the whole plan, with placement.`]
    const instances = `${countOf(group.size, 'instance')} of ${application.name}`
    // The count is no part of an instance's text.
    const optionsOf = (source: string) => readOptionsOrEmpty(source).filter((option) => option.name !== 'Replicas')
    if (quadletSuffix.test(group.source ?? '')) return [{ tone: 'idle', text: `The file makes ${instances}`, details }]
    return classifyUnitChange(optionsOf(before), optionsOf(text)) === 'restart'
      ? [{ tone: 'progress', text: `Applying it would restart ${instances}, as a rolling update`, details }]
      : [{ tone: 'ok', text: 'Applying it would restart no instance', details }]
  }
  const checked = checkStandaloneUnit(unit, [{ path: unit, text }])
  if (!checked.ok) return []
  const stored = cluster.units.get(unit)
  if (isTemplate(unit)) {
    const instances = [...cluster.units.keys()].filter((each) => each !== unit && groupOf(each) === unit)
    const details =
      instances.length === 0
        ? []
        : [`These keep their unit file until each is replaced: ${joinTruncated(instances, 5)}`]
    return [{ tone: 'idle', text: 'A template does not run. New instances get this unit file', details }]
  }
  if (stored?.targetState === 'inactive') return [note('It is inactive, and stays so until it is started')]

  const scenario = scenarioOf(cluster, { kind: 'submit', unit, text, baseHash: undefined })
  if (!scenario?.ok) return []
  const impact = predict(cluster.snapshot(), scenario.value)
  const others = effectsOnOthers(cluster, unit, impact)
  return [
    ownEffect(cluster, unit, checked.value.options, impact),
    ...impact.leftBehind.map((each): Effect => ({ tone: 'failed', text: cluster.withLabels(unprotectedText(each)) })),
    ...describePrediction(impact).map((remark) => toEffect(cluster, remark)),
    ...others.slice(0, listedMax),
    ...(others.length > listedMax ? [note(`And ${others.length - listedMax} more units`)] : []),
    ...(others.length === 0 ? [{ tone: 'ok', text: 'Nothing else moves' } as const] : []),
  ]
})

function ownEffect(cluster: Cluster, unit: string, options: readonly UnitOption[], impact: Prediction): Effect {
  const stored = cluster.units.get(unit)
  const restarts = stored?.targetState === 'launched' && classifyUnitChange(stored.options, options) === 'restart'
  const machines = impact.globals.find((each) => each.unit === unit)?.machines
  if (machines !== undefined) {
    const where = countOf(machines.length, 'machine')
    const details = [joinTruncated(machines.map(cluster.label), 6)]
    if (!restarts) return { tone: machines.length === 0 ? 'waiting' : 'ok', text: `It would run on ${where}`, details }
    return { tone: 'progress', text: `It would restart on ${where}, one at a time`, details }
  }
  const unplaced = impact.unplaced.find((each) => each.unit === unit)
  if (unplaced !== undefined || impact.stillUnplaced.includes(unit)) {
    const reasons = (unplaced?.reasons ?? []).slice(0, listedMax).map(({ reasons }) => {
      const [{ text, line }] = reasons
      const where =
        reasons.length > 2 ? countOf(reasons.length, 'machine') : reasons.map(({ machineId }) => machineId).join(', ')
      return `${where}: ${text}${line?.file === unit ? ` (line ${line.line})` : ''}`
    })
    const text = `It would ${stored?.machineId ? 'stop and ' : stored ? 'still ' : ''}wait: no machine can run it`
    return { tone: 'waiting', text, details: [...(unplaced?.lines ?? []), ...reasons].map(cluster.withLabels) }
  }
  const [from, to] = [stored?.machineId, [...impact.moves, ...impact.held].find((move) => move.unit === unit)?.to]
  if (to !== undefined && to !== from) {
    return from === undefined
      ? { tone: 'ok', text: `It would start on ${cluster.label(to)}` }
      : { tone: 'progress', text: `It would move from ${cluster.label(from)} to ${cluster.label(to)}` }
  }
  const where = from === undefined ? 'where it is' : `on ${cluster.label(from)}`
  return restarts
    ? { tone: 'progress', text: `It would restart ${where}` }
    : { tone: 'ok', text: `It stays ${where}, without a restart` }
}

const effectsOnOthers = ({ label }: Cluster, own: string, { unplaced, moves, held }: Prediction): readonly Effect[] => [
  ...unplaced.filter(({ unit }) => unit !== own).map(({ unit }) => note(`${unit} would have no machine`, 'failed')),
  ...[...moves, ...held]
    .filter(({ unit }) => unit !== own)
    .map(({ unit, from, to }) =>
      note(`${unit} would ${from ? `move from ${label(from)} to` : 'start on'} ${label(to)}`, 'progress'),
    ),
]

/**
 * The invariants of rollouts. The checker shares no code with the planner: it reads the store and the true state of the
 * machines, and knows the settings from the shape that the seed has drawn.
 */
import type { ClusterView } from '@cluster/fleet'
import { isUnitReady } from '@cluster/fleet-api'
import type { Application, Step, Write } from '@cluster/rollout'
import type { EngineTask } from '@cluster/scheduler'
import { violated } from '@cluster/testing/internal/sim'
import { minReadyMs, type Shape } from './applications.ts'
import { textOn, versionOf, type World } from './world.ts'

export type Checker = ReturnType<typeof createChecker>

/** A unit on its machine. */
type Instance = { readonly unit: string; readonly machine: string | undefined }

/** The steps of all groups after a write, and those that begin with it. */
type WrittenSteps = { readonly steps: readonly Step[]; readonly begun: readonly Step[] }

const numberOf = (unit: string): number => Number(/@(\d+)/.exec(unit)?.[1] ?? 0)
const templateOf = (unit: string): string => unit.replace(/@\d+/, '@')
const isGood = (version: string): boolean => version.startsWith('good')
const companions = ['web@1.service', 'side.service']

export function createChecker(world: World, shape: Shape) {
  let hasBeenSick = false
  const applicationOf = (view: ClusterView) => view.records.application.get('shop')
  const groupsOf = (application: Application | undefined, number: number | undefined) =>
    world.revisions.get(application?.revisions.find((record) => record.number === number)?.sha256 ?? '')?.groups ?? []
  const processOf = ({ unit, machine }: Instance) =>
    world.machines.find(({ id }) => id === machine)?.processes.get(unit)
  const stateOf = (view: ClusterView, { unit, machine = '' }: Instance) =>
    view.machines.has(machine) ? view.states.get(unit)?.get(machine) : undefined
  const stepsOf = (view: ClusterView): readonly Step[] => [...view.records.steps.values()].flatMap(({ steps }) => steps)

  function wantedGroups(view: ClusterView) {
    const application = applicationOf(view)
    const [last, good] = [
      groupsOf(application, application?.revisions.length),
      groupsOf(application, application?.good),
    ]
    const isBack = application?.state === 'rolling-back' || application?.state === 'rolled-back'
    const isKept = (name: string) => name === 'db.service' || (name === 'web@.service' && !shape.autoRollback)
    return {
      last,
      good,
      isBack,
      isFrozen: (name: string) => application?.state === 'halted' || (isBack && isKept(name)),
    }
  }

  function countOf(view: ClusterView): number {
    const { last, good, isBack, isFrozen } = wantedGroups(view)
    const counted = isFrozen('web@.service') ? [...last, ...good] : isBack ? good : last
    return applicationOf(view)?.scale['web@.service'] ?? Math.max(...counted.map(({ replicas = 0 }) => replicas))
  }

  /** Whether a step on the instance takes capacity away. An instance without a state may well serve. */
  function isServing(view: ClusterView, instance: Instance): boolean {
    const [process, state] = [processOf(instance), stateOf(view, instance)]
    if (view.units.get(instance.unit)?.targetState !== 'launched' || process === undefined || !isGood(process.version))
      return false
    return state === undefined ? process.phase === 'ready' : isUnitReady(state)
  }

  const covers = (step: Step, { unit, machine }: Instance): boolean =>
    step.unit === unit
      ? unit !== 'edge.service' || step.machine === machine
      : step.kind === 'move' &&
        [unit, step.unit].every((name) => companions.includes(name)) &&
        (step.interrupts ?? []).includes(unit)

  function checkBudget(view: ClusterView, group: string, { steps, begun }: WrittenSteps, step: Step): void {
    // An application that is being destroyed has no count any more, so its spares are ordinary instances.
    const count = applicationOf(view)?.state === 'destroying' ? Infinity : countOf(view)
    const all = [...view.units.values()]
      .filter(({ name, targetState }) => templateOf(name) === group && targetState === 'launched')
      .flatMap(({ name: unit, machine, requirements }): readonly Instance[] =>
        requirements.global ? Array.from(view.machines.keys(), (id) => ({ unit, machine: id })) : [{ unit, machine }],
      )
    const instances = all.filter(({ unit }) => numberOf(unit) <= count)
    const isReady = (instance: Instance): boolean => {
      const state = stateOf(view, instance)
      return state !== undefined && isUnitReady(state) && !steps.some((each) => covers(each, instance))
    }
    const hasPassed = (spare: Instance): boolean => {
      const { phase, readySinceMs = 0 } = processOf(spare) ?? {}
      // The store cannot know yet that the spare has died.
      return isReady(spare) && (phase !== 'ready' || world.timeline.nowMs - readySinceMs >= minReadyMs)
    }
    const budget =
      group === 'web@.service' || (group === 'edge.service' && shape.maxUnavailable !== '0')
        ? shape.maxUnavailable
        : '1'
    const allowed = budget === '50%' ? Math.max(1, Math.floor(instances.length / 2)) : Number(budget)
    const spares = all.filter((instance) => numberOf(instance.unit) > count && hasPassed(instance))
    const away = instances.filter((instance) => !isReady(instance))
    const standIns = Math.min(spares.length, shape.maxSurge)
    // In an update, an instance that serves the new text may still be in its step, if a spare covers its failure.
    const serveAgain = away.filter((instance) => {
      const state = stateOf(view, instance)
      if (state === undefined || !isUnitReady(state)) return false
      const isUpdated = (each: Step): boolean => each.kind === 'update' && each.hash === state.hash
      // The steps of one write have no order, so an update among them may be the one that overlaps.
      const isOverlapped = begun.some((each) => isUpdated(each) && each.unit !== instance.unit)
      return isOverlapped && steps.filter((each) => covers(each, instance)).every(isUpdated)
    })
    if (away.length - serveAgain.length <= Math.max(allowed, standIns) && away.length <= allowed + standIns) return
    const names = away.map(({ unit, machine }) => `${unit} on ${machine}`).join(', ')
    violated(
      'no step exceeds a budget',
      `with ${step.kind} ${step.unit}, these are away: ${names}; MaxUnavailable=${budget}, ${spares.length} spares`,
    )
  }

  function checkNewStep(view: ClusterView, written: WrittenSteps, step: Step): void {
    world.reached.add(step.cause.kind === 'recovery' ? `recover-${step.kind}` : step.kind)
    const hit = step.kind === 'move' && companions.includes(step.unit) ? companions : [step.unit]
    for (const unit of hit.filter(
      (name) => numberOf(name) <= countOf(view) && isServing(view, { unit: name, machine: step.machine }),
    )) {
      if (!covers(step, { unit, machine: step.machine }))
        violated('a step counts in every group that it interrupts', `${step.unit} takes ${unit} along`)
      checkBudget(view, templateOf(unit), written, step)
    }
    const { last, isBack } = wantedGroups(view)
    if (step.kind !== 'update' || isBack || numberOf(step.unit) === 0) return
    const versionIn = (name: string) => versionOf(last.find((group) => group.name === name)?.text)
    // The last state of a spare on a dead machine stays `ready` until it expires.
    const isInformed = world.machines.every(({ id, isConnected }) => isConnected || !view.machines.has(id))
    const hasRoom = isInformed && !shape.hasFixedPort && [...view.machines.keys()].some((id) => !view.cordons.has(id))
    if (
      !isGood(versionIn('web@.service')) &&
      shape.maxSurge > 0 &&
      hasRoom &&
      isServing(view, { unit: step.unit, machine: step.machine })
    ) {
      violated('a bad version fails on the spare', `${step.unit} serves, and gets ${versionIn('web@.service')}`)
    }
    const hook = versionIn('migrate.service')
    if (hook !== '' && !isGood(hook))
      violated('a failed hook holds back the groups after it', `${step.unit} is updated after ${hook}`)
  }

  function checkFailure(view: ClusterView, { before, after }: Extract<Write, { kind: 'application' }>): void {
    const failure = before.state === 'rolling-back' ? after?.rollbackFailure : after?.revisions.at(-1)?.failure
    if (failure === undefined || after?.state === before.state || hasBeenSick || failure.reason.kind === 'unplaced')
      return
    if (isGood(versionOf(textOn(view, failure.unit, failure.machine ?? '').text))) {
      violated('missing data fails no update', `${failure.unit}: ${JSON.stringify(failure.reason)}`)
    }
  }

  function checkGoodRevision(view: ClusterView, { before, after }: Extract<Write, { kind: 'application' }>): void {
    if (after?.good === before.good || after?.good !== after?.revisions.length) return
    const textIn = (number: number | undefined, name: string) =>
      groupsOf(after, number).find((group) => group.name === name)?.text
    for (const { name: unit, machine, targetState } of view.units.values()) {
      const [version, old] = [after?.good, before.good].map((number) => versionOf(textIn(number, templateOf(unit))))
      const isSkipped = processOf({ unit, machine })?.phase === 'skipped' && version?.startsWith('skip')
      if (isSkipped && version !== old && targetState === 'launched' && numberOf(unit) <= countOf(view))
        violated('a version that systemd skips does not become the good one', `${unit} has ${version}`)
    }
  }

  function checkNewText(view: ClusterView, instance: Instance, text: string | undefined): void {
    if (templateOf(instance.unit) === 'migrate.service' || !isServing(view, instance)) return
    const [now, before] = [versionOf(text), versionOf(textOn(view, instance.unit, instance.machine ?? '').text)]
    if (now !== before && !stepsOf(view).some((step) => covers(step, instance))) {
      violated('an instance is interrupted only in a step', `${instance.unit} on ${instance.machine} gets ${now}`)
    }
  }

  return {
    noteSickness(): void {
      hasBeenSick = true
    },
    beforeTask({ kind, unit, machine }: EngineTask): void {
      const view = world.view()
      const isMoved = stepsOf(view).some(
        (step) =>
          step.kind === 'move' && (step.unit === unit || [unit, step.unit].every((name) => companions.includes(name))),
      )
      const hasLostPeer = unit === 'side.service' && view.units.get('web@1.service')?.machine !== machine
      if (
        kind === 'unschedule' &&
        view.machines.has(machine) &&
        isServing(view, { unit, machine }) &&
        !isMoved &&
        !hasLostPeer &&
        view.units.get('web@1.service')?.targetState !== 'inactive'
      ) {
        violated('an instance is interrupted only in a step', `${unit} is taken off ${machine}`)
      }
    },
    beforeWrite(write: Write): void {
      const view = world.view()
      if (write.kind === 'application') {
        world.reached.add(write.after?.state ?? 'destroyed')
        checkFailure(view, write)
        checkGoodRevision(view, write)
      } else if (write.kind === 'steps') {
        const others = [...view.records.steps].flatMap(([group, { steps }]) => (group === write.group ? [] : steps))
        const own = write.after?.steps ?? []
        const begun = own.filter((step) => !write.before?.steps.includes(step))
        for (const step of begun) checkNewStep(view, { steps: [...others, ...own], begun }, step)
      } else if (write.kind === 'machine-text') {
        // A machine that comes back after its loss takes the text that it finds.
        if (view.machines.has(write.machine))
          checkNewText(view, write, (write.after ?? view.units.get(write.unit))?.text)
      } else if (write.kind === 'text') {
        const unit = view.units.get(write.unit)
        const isOverridden = (id: string) => view.records.machineText.has(`${write.unit}/${id}`)
        const machines = unit?.requirements.global
          ? world.machines.flatMap(({ id }) => (isOverridden(id) ? [] : id))
          : [unit?.machine]
        for (const machine of machines) checkNewText(view, { unit: write.unit, machine }, write.after.text)
        if (
          write.unit === 'migrate.service' &&
          wantedGroups(view).isBack &&
          !write.skipsRun &&
          versionOf(unit?.text) !== versionOf(write.after.text)
        ) {
          violated('a rollback does not run a hook', write.unit)
        }
      } else if (
        write.kind === 'destroy' &&
        applicationOf(view)?.state !== 'destroying' &&
        numberOf(write.unit) > 0 &&
        numberOf(write.unit) <= countOf(view)
      ) {
        violated('only instances above the count are removed', write.unit)
      }
    },
    /** Whether the application is in a state that lasts. */
    hasEnded: (): boolean => !/^(?:rolling|destroying)/.test(applicationOf(world.view())?.state ?? ''),
    /** Whether an update has not ended, and a step of `Recover=` is under way. */
    isRecovering(): boolean {
      const steps = [...world.view().records.steps.values()].flatMap((group) => group.steps)
      return !this.hasEnded() && steps.some(({ cause }) => cause.kind === 'recovery')
    },
    /** @param mayWait whether a machine that is lost, drained or sick may keep an update from ending */
    atEnd(mayWait: boolean): void {
      const view = world.view()
      const state = applicationOf(view)?.state
      if (!this.hasEnded()) {
        const reasons = [...view.records.steps.values()].flatMap(({ waitsFor }) => waitsFor ?? [])
        if (reasons.length === 0) violated('every run ends, or waits with a reason', `${state} without one`)
        // A bad version of the database is not rolled back, and `StartAfter=` holds new instances until it is replaced.
        const database = view.units.get('db.service')
        const isDatabaseBroken = database !== undefined && !isGood(versionOf(database.text))
        const reason = reasons.find(
          (each) => !(isDatabaseBroken && 'blocker' in each && each.blocker?.state === 'held'),
        )
        if (!mayWait && reason !== undefined)
          violated('without faults, every update ends', `${state}: ${JSON.stringify(reason)}`)
        world.reached.add('waiting')
      }
      // The delayed write of a deposed leader can leave an object without a target state, which no machine loads.
      const left = [...view.units.values()].filter(
        ({ targetState }) => targetState !== undefined || !world.reached.has('late-write'),
      )
      if (state === undefined && left.length > 0)
        violated('destroy removes all units', left.map(({ name }) => name).join())
      const { last, good, isBack, isFrozen } = wantedGroups(view)
      if (mayWait || (state !== 'done' && state !== 'rolled-back')) return
      for (const { name, text } of (isBack ? good : last).filter((group) => !isFrozen(group.name))) {
        const expected = name === 'web@.service' ? countOf(view) : name === 'edge.service' ? world.machines.length : 1
        const found = world.machines.flatMap(({ processes }) =>
          [...processes].filter(([unit]) => templateOf(unit) === name),
        )
        const isRight = ([unit, { version, phase }]: (typeof found)[number]): boolean =>
          view.units.get(unit)?.targetState !== 'launched' || phase === 'held' || version === versionOf(text)
        const mayHaveMore = found.some(([, { phase }]) => phase !== 'ready')
        if (found.length < expected || (!mayHaveMore && (found.length > expected || !found.every(isRight)))) {
          violated(
            'the instances have the text of the revision',
            `${state}: ${found.map(([unit, { version }]) => `${unit} ${version}`).join(', ')}`,
          )
        }
      }
    },
  }
}

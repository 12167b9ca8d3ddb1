/**
 * A machine that runs one member of the store: the real replica, consensus, log and transport of `kvd`, in one thread.
 * Like a service manager, it restarts the member after a crash, and it checks the reason of every exit.
 */
import type { RunningReplica } from '@cluster/kv-server/internal'
import { isClusterError } from '@cluster/prelude'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { History } from './history.ts'
import { MachineDisk } from './machine-disk.ts'
import { type MachineSettings, Member, type MemberEnvironment } from './member.ts'
import type { Volume } from './volume.ts'

/** A member that may not join yet, or finds a stale member list, fails to start and is started again. */
const joinFailures = ['kv-server/not-joined', 'kv-server/no-answer', 'kv-server/lost-log']

export class Machine {
  readonly name: string
  readonly disk: MachineDisk
  readonly environment: MemberEnvironment
  readonly #world: SimulationEnvironment
  settings: MachineSettings
  /** The running process. */
  member: Member | undefined
  /** The member ID in the log that was opened last. */
  id = ''
  /** The speed of the machine's clocks relative to virtual time. */
  readonly clockRate: number
  /** The error of the wall clock at boot. */
  bootSkewMs = 0
  /** Whether the operator has asked for a forced new cluster that has not served yet. */
  mayForce = false
  /** The error codes with which the operator's actions entitle the member to exit. */
  allowedExits: readonly string[] = []
  /** The code of the allowed exit, once it has happened. */
  exitCode: string | undefined
  #isEnabled = false

  constructor(name: string, volume: Volume, settings: MachineSettings, environment: MemberEnvironment) {
    const { world } = environment
    this.name = name
    this.settings = settings
    this.environment = environment
    this.#world = world
    this.clockRate = 1 + (world.random.next() * 2 - 1) * Math.min(world.faults.skew, 0.005)
    this.disk = new MachineDisk(volume, {
      name,
      world,
      crash: (when) => this.crash(world.downMs(), when),
      audit: () => this.member?.audit(),
      onSnapshotStored: () => this.member?.onSnapshotStored(),
    })
  }

  get history(): History {
    return this.disk.volume.history
  }

  /** Undefined while the member is down, starting or paused. */
  get replica(): RunningReplica | undefined {
    return this.member?.process.isPaused === false ? this.member.replica : undefined
  }

  get isEnabled(): boolean {
    return this.#isEnabled
  }

  start(): void {
    this.#isEnabled = true
    this.exitCode = undefined
    this.#launch()
  }

  #launch(): void {
    if (!this.#isEnabled || this.member !== undefined) return
    this.#world.say(`${this.name} starts`)
    const member = new Member(this)
    this.member = member
    member.start((error) => this.member === member && this.environment.check(() => this.#onExit(member, error)))
  }

  /** Crashes the member, and keeps it down until `start`. */
  stop(): void {
    this.#isEnabled = false
    this.crash(0, ', and stays down')
  }

  #onExit({ isLogOpen, view }: Member, error: unknown): void {
    if (!isClusterError(error)) throw error
    const { code, hint = '' } = error
    const { hasFailed, isFull } = this.disk
    const isDiskFault =
      (hasFailed && ['wal/no-space', 'wal/broken', 'replica/force-marker'].includes(code)) ||
      (isFull && (code === 'replica/force-marker' || (view === undefined && code === 'wal/no-space')))
    const isRemoved = code === 'kv-server/removed' && this.history.removed.has(this.id)
    if (isRemoved || this.allowedExits.includes(code)) {
      // Only a committed removal proves that a majority has everything that this member has.
      const advisesDeletion = /\bdelete\b(?! \S+\.forced$)/.test(hint)
      if (!isRemoved && advisesDeletion) violated('advice to delete data is safe', `${this.name}: ${hint}`)
      this.#world.reach(`a member exits with ${code}`)
      this.exitCode = code
      this.#isEnabled = false
    } else if (code === 'sim/invariant-violated') throw error
    else if (!isDiskFault && (isLogOpen || !joinFailures.includes(code)))
      violated('a member exits only for a true reason', `${this.name}: ${error.message}`)
    this.#endProcess(`exits: ${error.message}`, 200 + this.#world.downMs())
  }

  /** Simulates either a power cut or a killed process. */
  crash(downMs: number, when = ''): void {
    if (this.member === undefined) return
    const isPowerCut = this.#world.chance(0.7)
    if (isPowerCut) this.disk.losePower()
    this.#endProcess(`${isPowerCut ? 'loses power' : 'is killed'}${when}`, downMs)
  }

  /** A graceful restart: a leader transfers leadership first. */
  restart(): void {
    const { replica, member } = this
    if (replica === undefined || member === undefined) return
    this.#world.say(`${this.name} gets SIGTERM`)
    const { after } = member.process
    member.close().then(
      () => after(0, () => this.#endProcess('has stopped', this.#world.downMs())),
      (error: unknown) => after(0, () => this.#onExit(member, error)),
    )
    after(1_500, () => this.#endProcess('is killed', 0))
  }

  #endProcess(how: string, downMs: number): void {
    this.#world.say(`${this.name} ${how}`)
    this.member?.end()
    this.member = undefined
    this.disk.loseProcess()
    this.#world.timeline.after(downMs, () => this.#launch())
  }

  /** Pauses the process, as SIGSTOP does. */
  pause(durationMs: number): void {
    const { member } = this
    if (member === undefined || member.process.isPaused) return
    this.#world.say(`${this.name} is paused for ${durationMs.toFixed(0)} ms`)
    if (member.replica === undefined) this.#world.reach('a member is paused while it starts')
    member.pause(durationMs)
  }
}

/** Enables authentication in one history, and then grants and revokes a user's right, while that user calls any member. */
import type { EtcdErrorName, EtcdMethodName, EtcdRequestInit } from '@cluster/etcd-api'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { V3Endpoint } from './endpoint.ts'
import { bytes, type KvCalls, send } from './kv-calls.ts'

const guest = 'guest'
const key = bytes('a1')
/** All roles are one value, which must fit into a log entry. */
const addedRolesMax = 20

export class Administrator {
  readonly #world: SimulationEnvironment
  readonly #kv: KvCalls
  readonly #pick: () => V3Endpoint | undefined
  /** A new object for each period in which the guest is known to have no right. */
  #revocation: object | undefined
  readonly #confirmedRoles: string[] = []
  #addedRoles = 0

  /** @param pick returns a member of the history; undefined while the clients are idle */
  constructor(world: SimulationEnvironment, kv: KvCalls, pick: () => V3Endpoint | undefined) {
    this.#world = world
    this.#kv = kv
    this.#pick = pick
  }

  /** Never resolves. */
  async run(): Promise<void> {
    const options = { noPassword: true }
    await this.#ensure('roleAdd', { name: guest }, 'roleExists')
    for (const name of ['root', guest]) {
      await this.#ensure('userAdd', { name, options }, 'userExists')
      await this.#ensure('userGrantRole', { user: name, role: name })
    }
    await this.#ensure('authEnable', {})
    for (;;) {
      // The revocation comes first, because a forked history may have inherited the right.
      await this.#ensure('roleRevokePermission', { role: guest, key }, 'permissionNotGranted')
      this.#revocation = {}
      // The other members learn of the commit a moment later.
      const calls = [this.#pick(), this.#pick(), this.#pick()].map((at) => at && this.callAsGuest(at))
      await Promise.all([...calls, this.#sleep(3_000)])
      this.#revocation = undefined
      await this.#ensure('roleGrantPermission', { name: guest, perm: { permType: 'READWRITE', key } })
      await this.#sleep(1_000)
    }
  }

  /** Repeats a change until it is confirmed, or refused because an earlier attempt has made it. */
  async #ensure<Name extends EtcdMethodName>(method: Name, request: EtcdRequestInit<Name>, ifDone?: EtcdErrorName) {
    for (; ; await this.#sleep(500)) {
      const answer = await this.#pick()?.read(method, request, { refusals: ifDone ? [ifDone] : [] })
      if (typeof answer === 'object' || (answer !== undefined && answer === ifDone)) return
    }
  }

  #sleep(msMax: number): Promise<void> {
    return new Promise((resolve) => this.#world.timeline.after(msMax * this.#world.random.next(), resolve))
  }

  /** A confirmed revocation holds at every member, also at one that lags. */
  async callAsGuest(endpoint: V3Endpoint): Promise<void> {
    const revocation = this.#revocation
    const operation = this.#world.chance(0.5) ? this.#kv.put(key) : { requestRange: { key } }
    const outcome = await send(endpoint, operation, { user: guest, refusals: ['permissionDenied'] })
    if (outcome === 'permissionDenied') this.#world.reach('a user without the right is refused')
    if (outcome === 'done' && revocation !== undefined && revocation === this.#revocation)
      violated('a revoked right is gone at every member', `${endpoint.name} allows ${Object.keys(operation)}`)
  }

  /** Changes at different members race with each other, and none may be lost. */
  async addRole(endpoint: V3Endpoint): Promise<void> {
    if (this.#addedRoles >= addedRolesMax) return
    // A forked history has the roles of its parent, so the counter alone is not unique.
    const name = `r${this.#addedRoles++}@${Math.floor(this.#world.timeline.nowMs)}`
    if (typeof (await endpoint.read('roleAdd', { name })) === 'object') this.#confirmedRoles.push(name)
  }

  async listRoles(endpoint: V3Endpoint): Promise<void> {
    const confirmed = [...this.#confirmedRoles]
    const answer = await endpoint.read('roleList', {})
    const lost = typeof answer === 'string' ? undefined : confirmed.find((name) => !answer.roles.includes(name))
    if (lost !== undefined) violated('no write is lost', `${endpoint.name} does not list the role ${lost}`)
  }
}

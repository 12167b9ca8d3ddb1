/**
 * Sends the same requests to two servers. Both start at the same store index, so their responses compare directly.
 * An episode is a batch of requests that uses its own key directory and can be reproduced from its seed.
 */
import { seededRandom } from '@cluster/prelude'
import type { AllowedDifference } from './allowed.ts'
import { type AnswerDifference, compareAnswers } from './compare.ts'
import {
  authRequest,
  chance,
  credentials,
  type GeneratorState,
  keyRequest,
  nonKeyRequest,
  pick,
  shortLivedRequest,
  watchRequest,
} from './generate.ts'
import {
  type Answer,
  curlLine,
  type DifferentialRequest,
  fetchAnswer,
  type PendingRequest,
  type Server,
  startRequest,
} from './request.ts'

export type RunOptions = {
  readonly ours: Server
  readonly theirs: Server
  readonly seed: number
  readonly requests: number
  readonly allowed: readonly AllowedDifference[]
  readonly say: (line: string) => void
}

export type RunResult = {
  readonly requests: number
  /** A readable report of each difference that is not in `allowed`, with the requests that preceded it. */
  readonly differences: readonly string[]
  /** How often each allowed difference occurred, by name. */
  readonly used: ReadonlyMap<string, number>
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/**
 * Waits for a background action of a server. A timeout is not an error here; the next comparison reports the
 * difference.
 */
async function giveTime(isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (let looks = 0; looks < 1500 && !(await isDone()); looks += 1) await pause(20)
}

const differencesMax = 20
const episodeRequests = 60
const progressRequests = 5000

/** Plays episodes until enough requests are sent or too many differences are found. */
export async function runEpisodes(
  { requests, say }: Pick<RunOptions, 'requests' | 'say'>,
  play: (
    episode: number,
    used: Map<string, number>,
  ) => Promise<{ readonly sent: number; readonly found: readonly string[] }>,
): Promise<RunResult> {
  const used = new Map<string, number>()
  const differences: string[] = []
  let sent = 0
  for (let episode = 0; sent < requests && differences.length < differencesMax; episode += 1) {
    const played = await play(episode, used)
    sent += played.sent
    differences.push(...played.found)
    if (sent % progressRequests < played.sent) say(`${sent} requests, ${differences.length} differences`)
  }
  return { requests: sent, differences, used }
}

export function runDifferential({ ours, theirs, seed, requests, allowed, say }: RunOptions): Promise<RunResult> {
  return runEpisodes({ requests, say }, async (episode, used) => {
    await levelIndexes(ours, theirs)
    const stage = new Stage(ours, theirs, seed, episode, allowed, used)
    try {
      await stage.play()
    } finally {
      stage.close()
    }
    return stage
  })
}

class Stage {
  readonly found: string[] = []
  sent = 0
  readonly #ours: Server
  readonly #theirs: Server
  readonly #allowed: readonly AllowedDifference[]
  readonly #used: Map<string, number>
  readonly #generator: GeneratorState
  readonly #name: string
  readonly #story: string[] = []
  readonly #watches: {
    readonly request: DifferentialRequest
    readonly pair: readonly [PendingRequest, PendingRequest]
  }[] = []
  #withCredentials = false
  #hasEmptyPattern = false
  /** We have accepted a request that etcd has not, so later answers cannot be compared. */
  #hasDiverged = false
  #slowestMs = 0

  constructor(
    ours: Server,
    theirs: Server,
    seed: number,
    episode: number,
    allowed: readonly AllowedDifference[],
    used: Map<string, number>,
  ) {
    this.#ours = ours
    this.#theirs = theirs
    this.#allowed = allowed
    this.#used = used
    this.#name = `seed ${seed}, episode ${episode}`
    const random = seededRandom(seed * 1_000_003 + episode)
    this.#generator = { random, base: `/e${episode}`, indexes: [] }
  }

  async play(): Promise<void> {
    const generator = this.#generator
    const kind = pick(generator, [
      'keys',
      'keys',
      'keys',
      'keys',
      'watch',
      'watch',
      ...(chance(generator, 0.2) ? ['auth'] : []),
    ])
    if (kind === 'auth') return this.#playAuth()
    for (let step = 0; step < episodeRequests && this.found.length === 0; step += 1) {
      if (kind === 'watch' && step % 10 === 0) await this.#openWatch()
      if (chance(generator, 0.001)) await this.#compareShortLived()
      else await this.#compare(chance(generator, 0.02) ? nonKeyRequest(generator) : keyRequest(generator))
    }
    if (kind === 'watch' && this.found.length === 0) await this.#closeWatches()
    await this.#both({ method: 'DELETE', path: `/v2/keys${generator.base}?recursive=true`, headers: {} })
  }

  async #playAuth(): Promise<void> {
    const generator = this.#generator
    const root = { Authorization: `Basic ${btoa('root:p1')}`, 'Content-Type': 'application/json' }
    await this.#compare({
      method: 'PUT',
      path: '/v2/auth/users/root',
      headers: root,
      body: '{"user":"root","password":"p1"}',
    })
    for (let step = 0; step < episodeRequests / 2 && this.found.length === 0; step += 1) {
      await this.#compare(authRequest(generator))
    }
    await this.#compare({ method: 'PUT', path: '/v2/auth/enable', headers: root })
    this.#withCredentials = true
    for (let step = 0; step < episodeRequests / 2 && this.found.length === 0 && !this.#hasDiverged; step += 1) {
      await this.#compare(chance(generator, 0.3) ? authRequest(generator) : keyRequest(generator))
    }
    this.#withCredentials = false
    await this.#cleanAuth()
  }

  /**
   * Disables auth by trying each password that root may have by now, then deletes the episode's users, roles and keys.
   */
  async #cleanAuth(): Promise<void> {
    const passwords = ['p1', 'p2']
    for (const password of passwords) {
      const headers = { Authorization: `Basic ${btoa(`root:${password}`)}` }
      await this.#both({ method: 'DELETE', path: '/v2/auth/enable', headers })
    }
    const headers = {}
    for (const user of ['root', 'u1', 'u2', 'guest', '_u', 'u%201']) {
      await this.#both({ method: 'DELETE', path: `/v2/auth/users/${user}`, headers })
    }
    for (const role of ['guest', 'r1', 'r2', '_r']) {
      await this.#both({ method: 'DELETE', path: `/v2/auth/roles/${role}`, headers })
    }
    await this.#both({ method: 'DELETE', path: `/v2/keys${this.#generator.base}?recursive=true`, headers })
  }

  /** @returns the answer of etcd */
  async #compare(request: DifferentialRequest): Promise<Answer> {
    const asked =
      this.#withCredentials && !('Authorization' in request.headers)
        ? { ...request, headers: { ...request.headers, ...credentials(this.#generator) } }
        : request
    this.#story.push(curlLine(asked))
    this.#hasEmptyPattern ||= asked.path.startsWith('/v2/auth/roles/') && /[[,]""/.test(asked.body ?? '')
    const [ours, theirs] = await this.#both(asked)
    this.#learn(theirs)
    this.#checkAnswers(asked, ours, theirs)
    return theirs
  }

  /**
   * Both servers expire keys at least once per second, unless they are stalled. Waits until the key is gone from both.
   */
  async #compareShortLived(): Promise<void> {
    const request = shortLivedRequest(this.#generator)
    const { body } = await this.#compare(request)
    const [, expiration = ''] = /"expiration":"([^"]*)"/.exec(body) ?? []
    // A POST creates a key below its path, and the directory stays.
    const [, child = ''] = (request.method === 'POST' && /(\/\d{20})"/.exec(body)) || []
    await pause(2200)
    const read = { method: 'GET', path: request.path.replace(/\?.*/s, '') + child, headers: {} }
    for (const server of Date.parse(expiration) < Date.now() ? [this.#ours, this.#theirs] : []) {
      await giveTime(async () => (await fetchAnswer(server, read)).status === 404)
    }
    await this.#compare({ method: 'GET', path: `/v2/keys${this.#generator.base}?recursive=true`, headers: {} })
  }

  async #both(request: DifferentialRequest): Promise<readonly [Answer, Answer]> {
    this.sent += 1
    const sentMs = performance.now()
    const [theirs, ours] = await Promise.all([fetchAnswer(this.#theirs, request), fetchAnswer(this.#ours, request)])
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - sentMs)
    return [ours, theirs]
  }

  #learn({ body, headers }: Answer): void {
    for (const [, index] of body.matchAll(/"(?:modified|created)Index":(\d+)/g))
      this.#generator.indexes.push(Number(index))
    if (headers['x-etcd-index'] !== undefined) this.#generator.indexes.push(Number(headers['x-etcd-index']))
  }

  /** `entry` is the allowed difference that explains the differences, if there is one. */
  #judge(request: DifferentialRequest, ours: Answer, theirs: Answer) {
    // The tolerance allows for the slowest request twice: once when the TTL was set, and once when it was read.
    const slackSeconds = 1 + Math.floor((2 * this.#slowestMs) / 1000)
    const exchange = { request, ours, theirs, slackSeconds, hasEmptyPattern: this.#hasEmptyPattern }
    const differences = compareAnswers(ours, theirs, slackSeconds)
    const entry = differences.length === 0 ? undefined : this.#allowed.find(({ applies }) => applies(exchange))
    return { differences, entry }
  }

  #checkAnswers(request: DifferentialRequest, ours: Answer, theirs: Answer): void {
    const { differences, entry } = this.#judge(request, ours, theirs)
    if (differences.length === 0) return
    this.#hasDiverged ||= ours.status < 300
    if (entry === undefined) this.found.push(this.#tell(request, differences))
    else this.#used.set(entry.name, (this.#used.get(entry.name) ?? 0) + 1)
  }

  #tell(request: DifferentialRequest, differences: readonly AnswerDifference[]): string {
    const shown = (value: unknown): string => (JSON.stringify(value) ?? 'nothing').slice(0, 600)
    return [
      `${this.#name}: ${curlLine(request)}`,
      ...differences.flatMap(({ at, ours, theirs }) => [
        `  ${at}`,
        `    ours   ${shown(ours)}`,
        `    theirs ${shown(theirs)}`,
      ]),
      '  after:',
      ...this.#story.slice(-12, -1).map((line) => `    ${line}`),
    ].join('\n')
  }

  /** Waits for both response heads, so that both watches are established before the next request. */
  async #openWatch(): Promise<void> {
    const request = watchRequest(this.#generator)
    this.#story.push(`watch: ${curlLine(request)}`)
    this.sent += 1
    const pair = [startRequest(this.#ours, request), startRequest(this.#theirs, request)] as const
    await Promise.race([Promise.all(pair.map(({ opened }) => opened.catch(() => undefined))), pause(10_000)])
    this.#watches.push({ request, pair })
  }

  /**
   * Uses a write as a fence: once a new watch has seen it, the earlier watches have received nearly all their events.
   */
  async #closeWatches(): Promise<void> {
    const fence = `/v2/keys/fence/${this.#generator.base.slice(1)}`
    const watching = [
      startRequest(this.#ours, { method: 'GET', path: `${fence}?wait=true`, headers: {} }),
      startRequest(this.#theirs, { method: 'GET', path: `${fence}?wait=true`, headers: {} }),
    ]
    await Promise.all(watching.map(({ opened }) => opened))
    await this.#both({
      method: 'PUT',
      path: fence,
      headers: { 'Content-Type': 'application/x-www-form-urlencoded' },
      body: 'value=1',
    })
    await Promise.race([Promise.all(watching.map(({ ended }) => ended)), pause(10_000)])
    for (const { request, pair } of this.#watches) {
      const [ours, theirs] = pair
      await giveTime(() => {
        const { differences, entry } = this.#judge(request, seenOf(ours), seenOf(theirs))
        return differences.length === 0 || entry !== undefined
      })
      this.#checkAnswers(request, seenOf(ours), seenOf(theirs))
    }
  }

  close(): void {
    for (const { pair } of this.#watches) for (const one of pair) one.abort()
  }
}

const seenOf = (watch: PendingRequest): Answer => ({
  ...watch.soFar(),
  headers: { ...watch.soFar().headers, 'x-run': watch.isEnded() ? 'ended' : 'open' },
})

/** Writes to the server that is behind until both stand at the same index. */
async function levelIndexes(...servers: readonly Server[]): Promise<void> {
  const read = (server: Server): Promise<number> =>
    fetchAnswer(server, { method: 'GET', path: '/v2/keys/_level', headers: {} }).then(({ headers }) =>
      Number(headers['x-etcd-index']),
    )
  const indexes = await Promise.all(servers.map(read))
  const highest = Math.max(...indexes)
  for (const [at, server] of servers.entries()) {
    for (let index = indexes[at] ?? highest; index < highest; index += 1) {
      await fetchAnswer(server, { method: 'PUT', path: '/v2/keys/_level', headers: {}, body: '' })
    }
  }
}

/** What a person can do to a playground, and a script of such controls as the fragment of a link. */
import { err, ok, portableLatin1Codec, type Result } from '@cluster/prelude'
import * as v from 'valibot'

export const sceneNames = ['shop', 'update', 'lost-zone', 'reboots', 'large', 'empty'] as const

export type SceneName = (typeof sceneNames)[number]

/** The longest `wait`. A script shortens longer pauses to it; a failover and a rollback take less. */
export const waitMsMax = 60_000

const upTo = (max: number) => v.pipe(v.number(), v.minValue(0), v.maxValue(max))
/** `v.record` would drop the key `__proto__`, which is a valid name. */
const texts = v.custom<Readonly<Record<string, string>>>(
  (value) =>
    typeof value === 'object' && value !== null && Object.values(value).every((text) => typeof text === 'string'),
)

const controlSchema = v.variant('kind', [
  /** Virtual seconds for each real one; 0 pauses. */
  v.object({ kind: v.literal('speed'), speed: upTo(100) }),
  v.object({ kind: v.literal('wait'), ms: upTo(waitMsMax) }),
  /** `machines` has host names. `cut` partitions them from the store and from the console. */
  v.object({ kind: v.picklist(['power-off', 'power-on', 'cut', 'heal']), machines: v.array(v.string()) }),
  /** Kills the unit wherever it runs. `message` is its last log line. */
  v.object({ kind: v.literal('crash'), unit: v.string(), message: v.optional(v.string()) }),
  v.object({ kind: v.literal('add-machine'), name: v.string(), metadata: texts }),
  /** Applies the next version of the application `shop`. A bad one never passes its health check. */
  v.object({ kind: v.literal('roll-out'), isBad: v.boolean() }),
  v.object({ kind: v.picklist(['stop-store', 'start-store']) }),
  /** Adds unit files, Quadlet files and the files that they name to the application `my-units`, by file name. */
  v.object({ kind: v.literal('add-files'), files: texts }),
  /** In the large scene: so many states of units change in each second. */
  v.object({ kind: v.literal('churn'), perSecond: upTo(5000) }),
  /** A change through the API, as the console makes it. */
  v.object({
    kind: v.literal('request'),
    method: v.picklist(['PUT', 'POST', 'DELETE', 'PATCH']),
    path: v.pipe(v.string(), v.startsWith('/fleet/v1/')),
    body: v.optional(v.string()),
  }),
])

export type Control = v.InferOutput<typeof controlSchema>

/** A scene, and what was done to it. The console's user is `ann`, an admin, unless `user` names another. */
export type Script = {
  readonly scene: SceneName
  readonly controls?: readonly Control[] | undefined
  readonly user?: string | undefined
}

const [controlsMax, scriptBytesMax] = [1000, 4 * 1024 * 1024]

/** The script as parameters for the fragment of a link: `scene=shop&script=…`. */
export async function encodeScript({ scene, controls = [], user }: Script): Promise<string> {
  const parameters = new URLSearchParams({ scene, ...(user !== undefined && { user }) })
  if (controls.length > 0) {
    const packed = new Blob([JSON.stringify(controls)]).stream().pipeThrough(new CompressionStream('deflate'))
    const bytes = new Uint8Array(await new Response(packed).arrayBuffer())
    const base64 = btoa(portableLatin1Codec.latin1Slice(bytes, 0, bytes.length))
    parameters.set('script', base64.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', ''))
  }
  return parameters.toString()
}

/** Reads what `encodeScript` has written, and `churn=N`. Anybody can write a link, so its form and size are checked. */
export async function decodeScript(fragment: string): Promise<Result<Script, string>> {
  const parameters = new URLSearchParams(fragment)
  const scene = sceneNames.find((name) => name === (parameters.get('scene') ?? 'shop'))
  if (scene === undefined) return err(`This link names no scene; there are ${sceneNames.join(', ')}.`)
  try {
    const [script, churn] = [parameters.get('script'), parameters.get('churn')]
    const given = [
      ...(script === null ? [] : JSON.parse(await inflate(script))),
      ...(churn === null ? [] : [{ kind: 'churn', perSecond: Number(churn) }]),
    ]
    const controls = v.parse(v.pipe(v.array(controlSchema), v.maxLength(controlsMax)), given)
    return ok({ scene, controls, user: parameters.get('user') ?? undefined })
  } catch {
    return err('This link is incomplete or damaged; copy it again.')
  }
}

async function inflate(base64Url: string): Promise<string> {
  const bytes = Uint8Array.from(atob(base64Url.replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0))
  let sizeBytes = 0
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, output) {
      sizeBytes += chunk.length
      if (sizeBytes > scriptBytesMax) throw new RangeError('the script is too large')
      output.enqueue(chunk)
    },
  })
  const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate'))
  return await new Response(unpacked.pipeThrough(limit)).text()
}

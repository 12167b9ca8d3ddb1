/**
 * The protocol between a member and a machine (docs/decisions/052-streams.md). Each machine keeps an idle WebSocket, its
 * *link*, to every member. The member sends a random ID on it, and the machine opens another WebSocket for that ID: the
 * *stream*. Its first message is the member's request.
 */

import { invocationPattern } from '@cluster/fleet-api'
import type { MessageSocket } from '@cluster/http'
import { describeError } from '@cluster/prelude'
import { placesInUseSchema } from '@cluster/rollout'
import * as v from 'valibot'
import { FleetError } from '../errors.ts'
import { parseStoredJson, sanitizedLineSchema, sanitizeLine } from '../registry/stored-value.ts'

/** The path of links, on a member's port for joins. A stream's path has its ID appended. */
export const linkPath = '/streams'

export const streamIdPattern = /^[0-9a-f]{32}$/

const time = v.optional(v.pipe(v.number(), v.finite()))
const logSelection = {
  units: v.pipe(v.array(v.string()), v.nonEmpty()),
  sinceMs: time,
  grep: v.optional(v.string()),
  priority: v.optional(v.number()),
  /** The reader also gets lines whose secrets the machine can no longer mask. */
  isAdmin: v.optional(v.boolean()),
}

const copySelection = { data: v.array(v.string()), inUse: placesInUseSchema }

export const streamRequestSchema = v.variant('kind', [
  v.object({
    kind: v.literal('read-log'),
    ...logSelection,
    invocation: v.optional(v.pipe(v.string(), v.regex(invocationPattern))),
    untilMs: time,
    lines: v.optional(v.number()),
  }),
  v.object({ kind: v.literal('usage') }),
  v.object({
    kind: v.literal('resolve-tag'),
    client: v.string(),
    image: v.string(),
    login: v.optional(v.object({ name: v.string(), base64: v.string() })),
  }),
  v.object({ kind: v.literal('probe-paths'), paths: v.array(v.pipe(v.string(), v.startsWith('/'))) }),
  /** `data` are keys of the machine's inventory. The machine deletes only paths that it finds for them itself. */
  v.object({ kind: v.literal('list-copies'), ...copySelection }),
  v.object({ kind: v.literal('remove-copies'), ...copySelection, paths: v.array(v.string()) }),
  v.object({ kind: v.literal('follow-log'), ...logSelection }),
  v.object({
    kind: v.literal('session'),
    unit: v.string(),
    command: v.array(v.string()),
    mode: v.picklist(['exec', 'task']),
  }),
])

export type StreamRequest = v.InferOutput<typeof streamRequestSchema>
export type RequestOf<Kind extends StreamRequest['kind']> = Omit<Extract<StreamRequest, { kind: Kind }>, 'kind'>

/** Any stream may end with this message of the machine. */
const problemSchema = v.object({ kind: v.literal('problem'), message: sanitizedLineSchema })

export const encodeProblem = (error: unknown): string =>
  JSON.stringify({ kind: 'problem', message: sanitizeLine(describeError(error).join(': ')) })

/**
 * Receives a machine's next message. It is untrusted, like all that an agent says.
 *
 * @throws FleetError `fleet/stream` if it is a problem or invalid, or if the stream has ended
 */
export async function receiveReply<Reply extends object>(
  socket: MessageSocket,
  schema: v.GenericSchema<unknown, Reply>,
) {
  const message = await socket.receive()
  if (typeof message !== 'string') throw new FleetError('fleet/stream', 'the connection to its fleetd was lost')
  const reply = parseStoredJson(schema, message, message.length)
  if (reply.ok) return reply.value
  const problem = parseStoredJson(problemSchema, message)
  throw new FleetError('fleet/stream', problem.ok ? problem.value.message : 'its fleetd has sent an invalid message')
}

/** The routes of secrets. No route returns a value, and no message about a request repeats a value or a key. */
import * as v from 'valibot'
import { route } from './route.ts'
import { type DecodedValue, wireObject, withOpenApiDescription } from './wire.ts'

const text = v.string()
const texts = v.array(text)

const secretList = wireObject({
  key: wireObject({
    state: withOpenApiDescription(
      'none: before secret init; lost: no machine that is up can open it',
      v.picklist(['none', 'ready', 'lost']),
    ),
    recipient: withOpenApiDescription('Its public half', v.optional(text)),
    keepers: withOpenApiDescription('The IDs of the machines that are up and can open it', texts),
  }),
  secrets: v.array(
    wireObject({
      application: text,
      name: text,
      version: v.number(),
      atMs: v.number(),
      user: text,
      only: withOpenApiDescription('The metadata that a machine must have, as KEY=VALUE', texts),
      units: withOpenApiDescription('The units that name it', texts),
      machines: withOpenApiDescription('The IDs of the machines that have those units', texts),
      key: withOpenApiDescription(
        'The key that it is encrypted to: current, earlier (during a rotation) or unknown (it must be set again)',
        v.picklist(['current', 'earlier', 'unknown']),
      ),
    }),
  ),
})

/** Extension: the state of the cluster's key, and the secrets of all applications without their values. */
export type FleetSecrets = DecodedValue<typeof secretList>

export const secretRoutes = {
  listSecrets: route('GET', '/fleet/v1/secrets', 'read', {
    summary: "List the secrets, without their values, and the state of the cluster's key",
    reply: secretList,
  }),
}

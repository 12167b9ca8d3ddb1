/** Views of a registry in which the units of the application `shop` name the secret `password`. */
import { toRevision } from '@cluster/kv/internal'
import { secretSetOf } from '@cluster/rollout'
import { hashOptions, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import type { ClusterView } from '../src/registry/cluster-view.ts'
import { encodeJobObject, encodeUnitText } from '../src/registry/codec.ts'
import { createKeyspace } from '../src/registry/keyspace.ts'
import { createClusterViewReader } from '../src/registry/view-reader.ts'

/** Values by their key below the registry's prefix. `undefined` leaves the key out. */
export type Keys = Readonly<Record<string, string | undefined>>

/** The view of a registry with these keys. */
export function viewOf(keys: Keys): ClusterView {
  const revision = toRevision(1)
  const entries = Object.entries(keys).flatMap(([key, value]) =>
    value === undefined ? [] : { key: `/f/${key}`, value, revision },
  )
  return createClusterViewReader(createKeyspace('/f')).read(entries, revision)
}

/** A unit file that is bound to this version of the secret. `lines` go into [X-Fleet]. */
export function boundText(version: number, ...lines: readonly string[]): string {
  const set = secretSetOf('shop', [{ name: 'password', version }])
  return ['[X-Fleet]', ...lines, `Secret=password@${version}`, `SecretSet=${set}`, ''].join('\n')
}

const hashOf = (text: string): string => hashOptions(readOptionsOrEmpty(text))

/** The keys of a launched unit of `shop`, without a placement. */
export const unitKeys = (name: string, text: string): Keys => ({
  [`unit/${hashOf(text)}`]: encodeUnitText(text),
  [`job/${name}/object`]: encodeJobObject({ name, hash: hashOf(text) }),
  [`job/${name}/target-state`]: 'launched',
  [`job/${name}/app`]: 'shop',
})

/** The keys that give a global unit another text on one machine. */
export const machineTextKeys = (name: string, machine: string, text: string): Keys => ({
  [`unit/${hashOf(text)}`]: encodeUnitText(text),
  [`job/${name}/text-${machine}`]: hashOf(text),
})

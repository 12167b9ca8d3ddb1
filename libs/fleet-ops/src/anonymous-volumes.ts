/** The warning of `apply` and `status` about data that a container loses at each restart. */
import { joinTruncated } from './text.ts'

type Container = { readonly unit: string; readonly anonymousVolumes?: readonly string[] | undefined }

export function warnOfAnonymousVolumes(containers: readonly Container[]): readonly string[] {
  const found = containers.flatMap(({ unit, anonymousVolumes = [] }) =>
    anonymousVolumes.map((path) => `${path} of ${unit}`),
  )
  if (found.length === 0) return []
  return [
    `Warning: each restart deletes the data in these anonymous volumes: ${joinTruncated([...new Set(found)], 8)}`,
    '  mount a named volume at each path to keep its data, or a tmpfs if it is scratch space',
  ]
}

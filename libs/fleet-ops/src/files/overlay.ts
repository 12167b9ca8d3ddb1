/** `--overlay`: lays the files and drop-ins of a second directory over an application's own. */
import type { SourceEntry, SourceTree } from '@cluster/rollout'

/** A file of the overlay replaces that of the base, directories merge, and a link to /dev/null removes an entry. */
export function layerTrees(base: SourceTree, overlay: SourceTree): SourceTree {
  const get = (path: string): SourceEntry | undefined => {
    const parents = [...path.matchAll(/\//g)].map(({ index }) => overlay.get(path.slice(0, index)))
    if (parents.some((parent) => parent !== undefined && parent.kind !== 'directory')) return undefined
    const [below, above] = [base.get(path), overlay.get(path)]
    if (above?.kind === 'masked' && below !== undefined) return undefined
    if (above?.kind !== 'directory' || below?.kind !== 'directory') return above ?? below
    const names = [...new Set([...below.names, ...above.names])]
    const isRemoved = (name: string): boolean => overlay.get(path === '' ? name : `${path}/${name}`)?.kind === 'masked'
    return { ...below, names: names.filter((name) => !(below.names.includes(name) && isRemoved(name))) }
  }
  return { ...base, get }
}

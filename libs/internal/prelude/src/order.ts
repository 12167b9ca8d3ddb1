/** Sorting as Go sorts strings, and searching in sorted lists. */

/** A comparator for `Array.prototype.sort` that orders strings by their UTF-8 bytes. */
export function compareUtf8(one: string, other: string): number {
  const length = Math.min(one.length, other.length)
  for (let index = 0; index < length; index++) {
    const left = one.charCodeAt(index)
    const right = other.charCodeAt(index)
    if (left !== right) return byteRank(left) - byteRank(right)
  }
  return one.length - other.length
}

/** Surrogates stand for characters above U+FFFF, so they sort behind U+E000–U+FFFF. */
function byteRank(codeUnit: number): number {
  if (codeUnit < 0xd800) return codeUnit
  return codeUnit < 0xe000 ? codeUnit + 0x2000 : codeUnit - 0x800
}

/** Binary search: the number of leading items that pass the test. The items that pass must come first. */
export function partitionPoint<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const item = items[middle]
    if (item !== undefined && isBefore(item)) low = middle + 1
    else high = middle
  }
  return low
}

/** The warning of `apply` and `start` about keys that machines without systemd ignore. */

/** One line for all instances, or none. */
export function warnOfIgnoredKeys(
  instances: readonly { readonly ignoredKeys?: readonly string[] | undefined }[],
): readonly string[] {
  const keys = [...new Set(instances.flatMap(({ ignoredKeys = [] }) => ignoredKeys))].sort()
  if (keys.length === 0) return []
  return [`Warning: ignored, because units run without systemd here: ${keys.map((key) => `${key}=`).join(' ')}`]
}

/** A machine's metadata: its own configuration, under what was set through the API. Pure. */

/**
 * Begins the name of dynamic metadata that a successor has inherited from the fleet.conf of a replaced machine. That
 * machine only claimed it, so `--only` must not believe it. Neither a label nor `--only` can have such a name.
 */
export const inheritedMetadataPrefix = 'inherited~'

/** Only the dynamic metadata that was set through the API. */
export const labelsOf = (dynamic: Readonly<Record<string, string>>): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(dynamic).filter(([name, value]) => value !== '' && !name.startsWith(inheritedMetadataPrefix)),
  )

/** Merges labels over inherited metadata, and both over configured metadata. An empty label removes the key. */
export function mergeMetadata(
  configured: Readonly<Record<string, string>>,
  dynamic: Readonly<Record<string, string>> | undefined,
): Readonly<Record<string, string>> {
  const inherited = Object.entries(dynamic ?? {}).flatMap(([name, value]) =>
    name.startsWith(inheritedMetadataPrefix) ? [[name.slice(inheritedMetadataPrefix.length), value] as const] : [],
  )
  const merged = { ...configured, ...Object.fromEntries(inherited), ...(dynamic && labelsOf(dynamic)) }
  return Object.fromEntries(Object.entries(merged).filter(([name]) => dynamic?.[name] !== ''))
}

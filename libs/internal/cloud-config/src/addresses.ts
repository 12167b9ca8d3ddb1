/** Substitutes `$private_ipv4`, `$public_ipv4` and their IPv6 forms in user-data. docs/rules/cloud-config.md §4. */

/** The address placeholders of user-data, without the `$`, in the order of their variables in /etc/environment. */
export const addressPlaceholders = ['private_ipv4', 'private_ipv6', 'public_ipv4', 'public_ipv6'] as const

/** The name of a placeholder for an address of the machine: `private_ipv4` for `$private_ipv4` in user-data. */
export type AddressPlaceholder = (typeof addressPlaceholders)[number]

/** The machine's IP addresses, keyed by placeholder name, such as `private_ipv4`. */
export type MachineAddresses = { readonly [name in AddressPlaceholder]?: string | undefined }

/** The variable of /etc/environment that holds an address. */
export const addressEnvVariable = (name: AddressPlaceholder): string => `COREOS_${name.toUpperCase()}`

export type SubstitutedUserData = {
  readonly text: string
  /** The variables for which no address is known, each with the line of its first use outside a comment. */
  readonly unknown: readonly { readonly name: AddressPlaceholder; readonly line: number }[]
}

/** Replaces each variable whose address is known. `\$private_ipv4` is an escape and loses its backslash. */
export function substituteAddresses(source: string, addresses: MachineAddresses): SubstitutedUserData {
  const unknown = new Map<AddressPlaceholder, number>()
  let text = source
  for (const name of addressPlaceholders)
    text = text.replaceAll(new RegExp(`\\\\?\\$${name}`, 'g'), (found, offset: number, whole: string) => {
      if (found.startsWith('\\')) return found.slice(1)
      const address = addresses[name] ?? ''
      if (address !== '') return address
      if (!unknown.has(name) && !isInComment(whole, offset))
        unknown.set(name, whole.slice(0, offset).split('\n').length)
      return found
    })
  return { text, unknown: [...unknown].map(([name, line]) => ({ name, line })) }
}

const isInComment = (text: string, offset: number): boolean =>
  /^\s*#/.test(text.slice(text.lastIndexOf('\n', offset) + 1, offset))

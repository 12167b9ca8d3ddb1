/** The four specifiers that fleet itself expands, in the values of [X-Fleet] only. docs/rules/fleet.md §2.7. */
import { parseFleetName } from './fleet-name.ts'

/**
 * Replaces `%n`, `%N`, `%p` and `%i`, in that order, by plain text substitution as fleet does: `%%` is not an escape,
 * and each step sees the output of the previous one. The text is unchanged if the name has no dot.
 */
export function expandFleetSpecifiers(unitName: string, text: string): string {
  if (!text.includes('%')) return text
  const parts = parseFleetName(unitName)
  if (parts === undefined) return text
  return text
    .replaceAll('%n', () => parts.fullName)
    .replaceAll('%N', () => parts.name)
    .replaceAll('%p', () => parts.prefix)
    .replaceAll('%i', () => parts.instance)
}

/** Merges a cloud-config's SSH keys into a user's existing `authorized_keys`. */

import * as v from 'valibot'
import { splitLines } from './diff-lines.ts'

/** Returns `authorized_keys` with the keys tagged with `label` (their source) replaced. Other lines are kept. */
export function replaceAuthorizedKeys(before: string, label: string, keys: readonly string[]): string {
  const [begin, end] = [`# Written by cloudinit, and replaced at its next run: ${label}`, `# End of ${label}`]
  const lines = [...splitLines(before)]
  const from = lines.indexOf(begin)
  const to = lines.indexOf(end, from)
  const own = [begin, ...keys, end]
  if (from === -1 || to === -1) lines.push(...own)
  else lines.splice(from, to + 1 - from, ...own)
  return `${lines.join('\n')}\n`
}

/** Parses a GitHub-style key listing: a JSON array of `{"key": "ssh-ed25519 …"}`. @throws Error for any other text */
export function parseSshKeyListJson(answer: string): readonly string[] {
  const keys = v.parse(keyListing, JSON.parse(answer)).flatMap((entry) => entry?.key ?? [])
  if (keys.length === 0) throw new Error('the answer has no keys')
  return keys
}

/** Entries without a key are skipped. */
const keyListing = v.fallback(v.array(v.fallback(v.optional(v.object({ key: v.string() })), undefined)), [])

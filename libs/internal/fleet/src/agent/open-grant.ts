/** The agent's side of a grant. */
import { FleetError } from '../errors.ts'
import type { Registry } from '../registry/registry.ts'
import { sanitizeLine } from '../registry/stored-value.ts'
import type { AgePort } from '../secrets/age-port.ts'

/**
 * Returns a function that reads this machine's grant of a set, and decrypts its values. That function resolves to
 * `undefined` while there is no grant for the machine's present key.
 *
 * It throws FleetError `fleet/secret-withheld` with the leader's refusal, `fleet/unit-secrets`, and the store's KvErrors.
 */
export const createGrantOpener =
  ({ grants }: Pick<Registry, 'grants'>, machine: string, age: AgePort | undefined) =>
  async (sha256: string, signal: AbortSignal): Promise<ReadonlyMap<string, Uint8Array> | undefined> => {
    const hint = 'on that machine: rm -f /var/lib/fleet/machine.agekey && systemctl restart fleetd'
    if (age === undefined) throw new FleetError('fleet/unit-secrets', 'this machine has no key for secrets', { hint })
    const { cipher, machineKey } = age
    const grant = await grants.read(machine, sha256, signal)
    if (grant?.recipient !== machineKey.recipient) return undefined
    const { refusal } = grant
    if (refusal) throw new FleetError('fleet/secret-withheld', sanitizeLine(refusal.text), { hint: refusal.hint })
    const values = new Map<string, Uint8Array>()
    for (const { name, sealed } of grant.values) {
      const value = await cipher.decrypt(sealed, [machineKey.identity])
      if (value === undefined)
        throw new FleetError('fleet/unit-secrets', `this machine's key does not open the secret ${name}`, { hint })
      values.set(name, value)
    }
    return values
  }

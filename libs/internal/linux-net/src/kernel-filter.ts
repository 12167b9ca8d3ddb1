/**
 * Implements `KernelPacketFilter`: detects nftables or iptables, reads the overlay's rules, and corrects them in one
 * transaction.
 */

import type { KernelPacketFilter } from '@cluster/net-state'
import {
  extractOwnIptablesRules,
  type FirewallBackend,
  firewallTableAndChainNames,
  type ObservedFirewallRules,
  type OverlayFirewallConfig,
  parseNftListing,
  planFirewallChanges,
  usesIptables,
} from '@cluster/net-state'
import { listRulesetCommand } from '@cluster/subnet/internal'
import { ignoreErrorCodes, LinuxNetError, type LinuxNetErrorCode, permissionHint } from './errors.ts'
import { type ProgramExecOptions, type RunProgramOptions, runProgram } from './run-program.ts'

/** The rules of all programs, as nft lists them; empty if nft is missing or fails. */
export async function listRuleset(host: ProgramExecOptions, signal?: AbortSignal): Promise<string> {
  const outcome = await ignoreErrorCodes(missing, runProgram(listRulesetCommand, host, { signal }))
  return outcome?.status === 0 ? outcome.stdout : ''
}

/** The packet filter of this machine. */
export class HostPacketFilter implements KernelPacketFilter {
  readonly #host: ProgramExecOptions
  readonly #isDetected: boolean
  #mode: FirewallBackend | undefined
  #detection: Promise<FirewallBackend> | undefined
  /** Networks whose leftover rules in the unused firewall backend (nftables or iptables) have already been removed. */
  readonly #tidied = new Set<string>()
  /** Each network's last script and the output of `nft list` after it, because some nft versions reformat the rules. */
  readonly #printed = new Map<string, string>()

  constructor(host: ProgramExecOptions & { readonly filterMode?: FirewallBackend }) {
    this.#host = host
    this.#mode = host.filterMode
    this.#isDetected = host.filterMode === undefined
  }

  async mode(signal?: AbortSignal): Promise<FirewallBackend> {
    if (this.#mode !== undefined) return this.#mode
    this.#detection ??= this.#detect(signal).finally(() => {
      this.#detection = undefined
    })
    this.#mode = await this.#detection
    return this.#mode
  }

  async observe(network: string, signal?: AbortSignal): Promise<ObservedFirewallRules> {
    const mode = await this.mode(signal)
    return { mode, lines: await this.#lines(mode, network, signal) }
  }

  listRuleset(signal?: AbortSignal): Promise<string> {
    return listRuleset(this.#host, signal)
  }

  async sync(filter: OverlayFirewallConfig, signal?: AbortSignal): Promise<readonly string[]> {
    // docker may start later. It sets the policy of FORWARD to DROP, which rules in nft cannot override.
    if (this.#isDetected && this.#mode === 'nft' && (await this.#usesIptables(signal))) {
      this.#mode = 'iptables'
      this.#tidied.clear()
    }
    const mode = await this.mode(signal)
    const differences = await this.#correct(filter, signal)
    // The other filter's rules go last, so that the overlay is never without an ingress filter.
    if (!this.#tidied.has(filter.network)) {
      await this.#removeFrom(mode === 'nft' ? 'iptables' : 'nft', filter.network, signal)
      this.#tidied.add(filter.network)
    }
    return differences
  }

  async #correct(filter: OverlayFirewallConfig, signal: AbortSignal | undefined): Promise<readonly string[]> {
    const { network } = filter
    const { mode, lines } = await this.observe(network, signal)
    const { differences, script } = planFirewallChanges(filter, { mode, lines })
    if (differences.length === 0 || this.#printed.get(network) === script + lines.join('\n')) return []
    await this.#load(mode, network, script, signal)
    if (mode === 'nft') this.#printed.set(network, script + (await this.#lines(mode, network, signal)).join('\n'))
    return differences
  }

  async remove(network: string, signal?: AbortSignal): Promise<void> {
    await this.#removeFrom('nft', network, signal)
    await this.#removeFrom('iptables', network, signal)
  }

  async #removeFrom(mode: FirewallBackend, network: string, signal: AbortSignal | undefined): Promise<void> {
    const lines = await ignoreErrorCodes(mode === this.#mode ? missing : unusable, this.#lines(mode, network, signal))
    if (lines === undefined || lines.length === 0) return
    const nothing = { network, subnet: network, masquerade: false, forward: false }
    await this.#load(mode, network, planFirewallChanges(nothing, { mode, lines }).script, signal)
  }

  async #usesIptables(signal: AbortSignal | undefined): Promise<boolean> {
    return usesIptables((await ignoreErrorCodes(unusable, this.#save('ip', signal))) ?? '')
  }

  async #detect(signal: AbortSignal | undefined): Promise<FirewallBackend> {
    const saved = await ignoreErrorCodes(unusable, this.#save('ip', signal))
    if (saved !== undefined && usesIptables(saved)) return 'iptables'
    if ((await ignoreErrorCodes(unusable, this.#run(['nft', 'list', 'tables'], { signal }))) !== undefined) return 'nft'
    if (saved !== undefined) return 'iptables'
    throw new LinuxNetError('linux-net/program-missing', 'neither nft nor iptables is there and works', {
      hint: 'install the package nftables; until then, the overlay accepts packets from any computer',
    })
  }

  async #lines(mode: FirewallBackend, network: string, signal: AbortSignal | undefined): Promise<readonly string[]> {
    const { family, table } = firewallTableAndChainNames(network)
    if (mode === 'iptables') return extractOwnIptablesRules(await this.#save(family, signal), network)
    const { status, stdout, stderr } = await runProgram(['nft', 'list', 'table', family, table], this.#host, { signal })
    if (status !== 0 && /no such file or directory/i.test(stderr)) return []
    if (status !== 0) throw filterError('nft list table', stderr)
    return parseNftListing(stdout)
  }

  /** Uses `iptables-save`, which reads only existing tables; `iptables -S` would create them. */
  #save(family: 'ip' | 'ip6', signal: AbortSignal | undefined): Promise<string> {
    return this.#run([`${family}tables-save`], { signal })
  }

  async #load(mode: FirewallBackend, network: string, script: string, signal: AbortSignal | undefined): Promise<void> {
    const { family } = firewallTableAndChainNames(network)
    const words = mode === 'nft' ? ['nft', '-f', '-'] : [`${family}tables-restore`, '--noflush', '--wait', '5']
    await this.#run(words, { input: script, signal })
  }

  async #run(words: readonly string[], options: RunProgramOptions): Promise<string> {
    const { status, stdout, stderr } = await runProgram(words, this.#host, options)
    if (status !== 0) throw filterError(words.join(' '), stderr)
    return stdout
  }
}

const missing: readonly LinuxNetErrorCode[] = ['linux-net/program-missing']
/** The filter's program is not installed, or the kernel lacks support. */
const unusable: readonly LinuxNetErrorCode[] = [...missing, 'linux-net/filter']

function filterError(what: string, stderr: string): LinuxNetError {
  if (/operation not permitted|permission denied|must be root/i.test(stderr)) {
    return new LinuxNetError('linux-net/no-permission', `${what}: ${stderr.trim()}`, { hint: permissionHint })
  }
  return new LinuxNetError('linux-net/filter', `${what}: ${stderr.trim()}`, {
    hint: 'the kernel may lack nf_tables, or a module for the rules: modprobe -a nf_tables nft_masq nft_ct xt_u32 xt_iprange, or choose the other packet filter',
  })
}

/** Valid certificates of kinds that `@cluster/pki` does not issue itself, made by the `openssl` command. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** PEM texts: a certificate for a server and client at 127.0.0.1, its key, its direct issuer, and that issuer's CRL. */
type Chain = { readonly cert: string; readonly key: string; readonly ca: string; readonly crl: string }

const config = `[ca]
default_ca = issuer
[issuer]
database = index.txt
default_md = sha256
[authority]
basicConstraints = critical, CA:TRUE
keyUsage = critical, keyCertSign, cRLSign
[leaf]
extendedKeyUsage = serverAuth, clientAuth
subjectAltName = IP:127.0.0.1
`

function makeChain(issuer: 'root' | 'intermediate', keyOptions: string, signOptions = '', leafExtension = ''): Chain {
  const cwd = mkdtempSync(join(tmpdir(), 'openssl-chain-'))
  const openssl = (line: string): string =>
    execFileSync('openssl', line.trim().split(' '), { cwd, encoding: 'utf8', stdio: 'pipe' })
  const issue = (name: string, section: string, signer: string): void => {
    openssl(`req -new -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.csr -newkey ${keyOptions}`)
    const by = signer === name ? `-key ${name}.key` : `-CA ${signer}.crt -CAkey ${signer}.key`
    openssl(
      `x509 -req -in ${name}.csr -out ${name}.crt -days 90 -extfile conf -extensions ${section} ${by} ${signOptions}`,
    )
  }
  const read = (file: string): string => readFileSync(join(cwd, file), 'utf8')
  try {
    writeFileSync(join(cwd, 'conf'), `${config}${leafExtension}\n`)
    writeFileSync(join(cwd, 'index.txt'), '')
    issue('root', 'authority', 'root')
    if (issuer === 'intermediate') issue('intermediate', 'authority', 'root')
    issue('leaf', 'leaf', issuer)
    const crl = openssl(`ca -config conf -gencrl -crldays 7 -keyfile ${issuer}.key -cert ${issuer}.crt ${signOptions}`)
    return { cert: read('leaf.crt'), key: read('leaf.key'), ca: read(`${issuer}.crt`), crl }
  } finally {
    rmSync(cwd, { recursive: true })
  }
}

export const unusualChains: readonly (readonly [title: string, make: () => Chain])[] = [
  ['RSA-PSS signatures', () => makeChain('root', 'rsa:2048', '-sigopt rsa_padding_mode:pss')],
  ['RSA-PSS keys', () => makeChain('root', 'rsa-pss -pkeyopt rsa_keygen_bits:2048')],
  ['an intermediate as the trust anchor', () => makeChain('intermediate', 'ec -pkeyopt ec_paramgen_curve:P-256')],
]

/** A chain whose leaf has one more line of OpenSSL's extension configuration. */
export const chainWithExtension = (line: string): Chain =>
  makeChain('root', 'ec -pkeyopt ec_paramgen_curve:P-256', '', line)

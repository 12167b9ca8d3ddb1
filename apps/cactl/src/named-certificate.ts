/** Resolves a command-line argument to a certificate: a host in the depot, a file, or the URL of a server. */

import { readFile } from 'node:fs/promises'
import { fetchServerCertificates } from '@cluster/http'
import { type Certificate, PkiError, readCertificate } from '@cluster/pki'
import { parsingFile, readCertificates } from '@cluster/pki/internal'
import { isClusterError } from '@cluster/prelude'
import type { CactlContext } from './context.ts'

/** Whether the argument is the URL of a server, whose certificate is then fetched. */
export const isServerUrl = (name: string): boolean => /^https:\/\//i.test(name)

/** The certificate that the argument names, followed by the rest of its chain. */
export async function resolveCertificateChain({ depot }: CactlContext, name: string): Promise<Chain> {
  if (isServerUrl(name)) return atLeastOne((await fetchServerCertificates(name)).map(readCertificate), name)
  if (name === 'ca') return [await depot.readAuthorityCertificate()]
  try {
    return [await depot.readCertificate(name), ...(await depot.readIntermediates())]
  } catch (error) {
    if (!isClusterError(error, 'pki/not-found') && !isClusterError(error, 'pki/invalid-name')) throw error
  }
  const data = await readFile(name).catch((cause: unknown) => {
    throw new PkiError('pki/not-found', `${name} is neither in the depot nor a file that can be read`, { cause })
  })
  return atLeastOne(
    parsingFile(name, () => readCertificates(data)),
    name,
  )
}

type Chain = readonly [Certificate, ...Certificate[]]

function atLeastOne([first, ...others]: readonly Certificate[], name: string): Chain {
  if (first === undefined) throw new PkiError('pki/malformed', `there is no certificate in ${name}`)
  return [first, ...others]
}

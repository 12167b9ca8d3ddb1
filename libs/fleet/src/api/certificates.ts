/** `certificates`: how long those of the machines are good. An addition to fleet's API. */
import { encodeCertificates } from '@cluster/fleet-api'
import type { HttpRequest, HttpResponse } from '@cluster/http'
import { jsonAnswer } from './answers.ts'
import type { ApiContext } from './context.ts'

export const listCertificates = async ({ certificates }: ApiContext, { signal }: HttpRequest): Promise<HttpResponse> =>
  jsonAnswer(encodeCertificates((await certificates?.(signal)) ?? []))

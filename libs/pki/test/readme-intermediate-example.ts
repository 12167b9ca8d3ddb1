import { createAuthority, createIntermediate, createKey, issueCertificate } from '@cluster/pki'

const root = await createAuthority({ subject: 'example root' })
const issuing = await createIntermediate(root, { subject: 'example issuing' })
const ann = await issueCertificate(issuing, { profile: 'client', subject: 'ann', key: await createKey() })
console.log(`${ann.subject} < ${ann.issuer} < ${issuing.certificate.issuer}`)

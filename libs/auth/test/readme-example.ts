import { checkAccess, checkFleetAccess, isAuthError } from '@cluster/auth'

const roles = {
  reader: { read: ['/services/*'] },
  web: { read: ['/services/*'], write: ['/services/web/*'] },
}
for (const role of ['reader', 'web']) {
  const { allowed, reason } = checkAccess(roles, { role, action: 'write', key: '/services/web/address' })
  console.log(allowed, '-', reason)
}

// The roles of fleet's API are built in.
for (const unit of ['web@1.service', 'db.service']) {
  const { allowed, reason } = checkFleetAccess({ role: 'operator:web@*', action: 'run', unit })
  console.log(allowed, '-', reason)
}

try {
  checkAccess({ web: { read: ['/services/*/address'] } }, { role: 'web', action: 'read', key: '/' })
} catch (error) {
  if (isAuthError(error)) console.log(error.code)
}

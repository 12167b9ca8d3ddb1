/**
 * The messages and methods of the Auth service.
 * @see docs/rules/etcd-v3.md §2
 */
import { field, message, method } from '@cluster/grpc'
import { empty, header, headerOnly } from './shared-messages.ts'

const authenticateRequest = message('AuthenticateRequest', { name: field.text(1), password: field.text(2) })
const authenticateResponse = message('AuthenticateResponse', { header, token: field.text(2) })
const userAddOptions = message('UserAddOptions', { noPassword: field.bool(1) })
const authUserAddRequest = message('AuthUserAddRequest', {
  name: field.text(1),
  password: field.text(2),
  options: field.message(3, () => userAddOptions),
  hashedPassword: field.named('hashedPassword', field.text(4)),
})
const authUserGetRequest = message('AuthUserGetRequest', { name: field.text(1) })
const authUserGetResponse = message('AuthUserGetResponse', { header, roles: field.repeated(field.text(2)) })
const authUserListResponse = message('AuthUserListResponse', { header, users: field.repeated(field.text(2)) })
const authUserDeleteRequest = message('AuthUserDeleteRequest', { name: field.text(1) })
const authUserChangePasswordRequest = message('AuthUserChangePasswordRequest', {
  name: field.text(1),
  password: field.text(2),
  hashedPassword: field.named('hashedPassword', field.text(3)),
})
const authUserGrantRoleRequest = message('AuthUserGrantRoleRequest', { user: field.text(1), role: field.text(2) })
const authUserRevokeRoleRequest = message('AuthUserRevokeRoleRequest', { name: field.text(1), role: field.text(2) })
const authRoleAddRequest = message('AuthRoleAddRequest', { name: field.text(1) })
const authRoleGetRequest = message('AuthRoleGetRequest', { role: field.text(1) })
const permission = message('Permission', {
  permType: field.named('permType', field.enum(1, ['READ', 'WRITE', 'READWRITE'])),
  key: field.bytes(2),
  rangeEnd: field.bytes(3),
})
const authRoleGetResponse = message('AuthRoleGetResponse', {
  header,
  perm: field.repeated(field.message(2, () => permission)),
})
const authRoleListResponse = message('AuthRoleListResponse', { header, roles: field.repeated(field.text(2)) })
const authRoleDeleteRequest = message('AuthRoleDeleteRequest', { role: field.text(1) })
const authRoleGrantPermissionRequest = message('AuthRoleGrantPermissionRequest', {
  name: field.text(1),
  perm: field.message(2, () => permission),
})
const authRoleRevokePermissionRequest = message('AuthRoleRevokePermissionRequest', {
  role: field.text(1),
  key: field.bytes(2),
  rangeEnd: field.bytes(3),
})
const authStatusResponse = message('AuthStatusResponse', {
  header,
  enabled: field.bool(2),
  authRevision: field.named('authRevision', field.uint64(3)),
})

export const authMethods = {
  authEnable: method('/etcdserverpb.Auth/AuthEnable', empty, headerOnly),
  authDisable: method('/etcdserverpb.Auth/AuthDisable', empty, headerOnly),
  authenticate: method('/etcdserverpb.Auth/Authenticate', authenticateRequest, authenticateResponse),
  userAdd: method('/etcdserverpb.Auth/UserAdd', authUserAddRequest, headerOnly),
  userGet: method('/etcdserverpb.Auth/UserGet', authUserGetRequest, authUserGetResponse),
  userList: method('/etcdserverpb.Auth/UserList', empty, authUserListResponse),
  userDelete: method('/etcdserverpb.Auth/UserDelete', authUserDeleteRequest, headerOnly),
  userChangePassword: method('/etcdserverpb.Auth/UserChangePassword', authUserChangePasswordRequest, headerOnly),
  userGrantRole: method('/etcdserverpb.Auth/UserGrantRole', authUserGrantRoleRequest, headerOnly),
  userRevokeRole: method('/etcdserverpb.Auth/UserRevokeRole', authUserRevokeRoleRequest, headerOnly),
  roleAdd: method('/etcdserverpb.Auth/RoleAdd', authRoleAddRequest, headerOnly),
  roleGet: method('/etcdserverpb.Auth/RoleGet', authRoleGetRequest, authRoleGetResponse),
  roleList: method('/etcdserverpb.Auth/RoleList', empty, authRoleListResponse),
  roleDelete: method('/etcdserverpb.Auth/RoleDelete', authRoleDeleteRequest, headerOnly),
  roleGrantPermission: method('/etcdserverpb.Auth/RoleGrantPermission', authRoleGrantPermissionRequest, headerOnly),
  roleRevokePermission: method('/etcdserverpb.Auth/RoleRevokePermission', authRoleRevokePermissionRequest, headerOnly),
  authStatus: method('/etcdserverpb.Auth/AuthStatus', empty, authStatusResponse),
}

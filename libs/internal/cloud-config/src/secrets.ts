/** Recognizes secrets, so that they stay out of world-readable files and out of messages. */

const urlWithUser = /:\/\/[^\s/@]+@/

/** Whether a generated `NAME=value` is a password, or has a URL with a user in it. */
export const isSecretVariable = (variable: string): boolean =>
  /^\w+_PASSWORD=/.test(variable) || urlWithUser.test(variable)

/** Whether a text may contain a secret and must not be printed. It errs on the side of yes. */
export const mayHoldSecret = (text: string): boolean =>
  /PRIVATE.?KEY|PASS(?:WORD|WD|PHRASE)|SECRET|TOKEN|CREDENTIAL|(?:API|ACCESS).?KEY|\bAUTHS?\b|AUTHORIZATION/i.test(
    text,
  ) || urlWithUser.test(text)

/** Returns a text in which URLs have no user, password or query, because those can be credentials. */
export const redactUrls = (text: string): string =>
  text.replaceAll(/:\/\/[^\s/]*@/g, '://').replaceAll(/(:\/\/[^\s?]*)\?\S*[^\s:;]/g, '$1?…')

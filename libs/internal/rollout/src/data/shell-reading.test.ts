import { expect, it } from 'vitest'
import { findLineUnlikeShell } from './shell-reading.ts'

it.each([
  '',
  '  # a comment with $ and `',
  'A=',
  ' export A=b \t',
  'A=s3:https://s3.example.org/a?b=*#c!{d,e}~%',
  "A='a b $c `d` \\ \" & ;'",
  'A="a b \' & ; \\n"',
  'A=pässword',
])('a shell reads %j literally', (line) => expect(findLineUnlikeShell(`B=c\n${line}\n`)).toBeUndefined())

it.each([
  ...[...'$&;|<>()\'"`\\ \t'].map((character) => `A=a${character}b`),
  ...['A=b # comment', 'A= b', 'A =b', 'password', 'A=b\r', "A='b'\r", 'A=b\u00a0', '\ufeffA=b', "A='\ufffd'"],
  ...['A="$b"', 'A="`b`"', 'A="b\\\\c"', 'A="b\\"', "A='b'c'", "A='b", 'A=~/b', 'A=sftp:host:~/b', 'export A={b,c}'],
])('a shell reads %j differently', (line) => expect(findLineUnlikeShell(`B=c\n${line}\n`)).toBe(2))

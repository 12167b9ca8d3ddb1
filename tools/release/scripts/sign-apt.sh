#!/bin/bash
# Signs an apt repository of `npm run package` for 30 days, with APT_SIGNING_KEY (armored) and APT_PASSPHRASE.
#   sign-apt.sh new FOLDER     replaces the signature of any key, such as the build's temporary one
#   sign-apt.sh renew FOLDER   signs only what this key has signed before
# This is a shell script because it runs beside the key, where no npm package is installed.
set -euo pipefail
fail() { echo "$1" >&2; exit 1; }

[[ $# = 2 && $1 =~ ^(new|renew)$ ]] || fail 'usage: sign-apt.sh new|renew FOLDER'
[ -n "${APT_SIGNING_KEY:-}" ] || fail 'there is no key: set the secret APT_SIGNING_KEY (docs/releasing.md)'
folder=$2
signed=$folder/dists/stable/InRelease
[ -z "$(find "$folder" -type l)" ] || fail "$folder contains a symbolic link"

work=$(mktemp -d)
export GNUPGHOME=$work LC_ALL=C
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT
# Without this, the agent spends seconds calibrating the protection of its temporary copy of the key.
echo "s2k-count 65536" > "$work/gpg-agent.conf"
printenv APT_SIGNING_KEY | gpg --batch --quiet --import
gpg --export > "$work/cluster.gpg"

keyring=$work/cluster.gpg
[ "$1" = renew ] || keyring=$(realpath "$folder/cluster.gpg")
gpgv --quiet --keyring "$keyring" --output "$work/previous" "$signed" ||
  fail "$signed was changed, or is signed by another key: make a new release"
{
  echo "Date: $(date -Ru)"
  echo "Valid-Until: $(date -Ru -d '30 days')"
  grep -Eiv '^(Date|Valid-Until):' "$work/previous"
} > "$work/Release"
printf '%s\n' "${APT_PASSPHRASE:-}" | gpg --batch --pinentry-mode loopback --passphrase-fd 0 --digest-algo SHA512 \
  --output "$work/InRelease" --clearsign "$work/Release"
{
  grep -E '^(Types|URIs|Suites|Components):' "$folder/cluster.sources"
  echo 'Signed-By:'
  gpg --export --armor | sed 's/^$/./; s/^/ /'
} > "$work/cluster.sources"

install -m 644 "$work/cluster.gpg" "$work/cluster.sources" "$folder"
install -m 644 "$work/InRelease" "$signed"

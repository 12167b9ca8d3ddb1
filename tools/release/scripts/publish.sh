#!/bin/bash
# Publishes dist/release to npm, with provenance, and as a GitHub release. A second run completes a failed one.
# This is a shell script because it runs beside the tokens, where no npm package is installed. The build's files are
# only data here: nothing of them is run, and npm reads no configuration from their folder.
set -euo pipefail
fail() { echo "$1" >&2; exit 1; }

folder=$PWD/dist/release
tag=$GITHUB_REF_NAME
mapfile -t tarballs < "$folder/workflow/tarballs"

# npm obeys the publishConfig of a tarball, which could send the token through a proxy. The manifest is read with npm's
# own reader, because tar and npm can find different ones in the same archive.
npm_cli=$(npm exec --offline --call 'printenv npm_execpath')
specs=()
for tarball in "${tarballs[@]}"; do
  [[ $tarball =~ ^[[:alnum:]_.-]+\.tgz$ && -f $folder/npm/$tarball ]] || fail "$tarball is not a tarball; nothing was published"
  spec=$(node -e '
    const [, npmCli, file] = process.argv
    const pacote = process.getBuiltinModule("module").createRequire(npmCli)("pacote")
    pacote.manifest(file, { fullMetadata: true, fullReadJson: true }).then(({ name, version, publishConfig }) => {
      assert.deepEqual(publishConfig, { access: "public" })
      assert.match(name, /^@[\w.-]+\/[\w.-]+$/)
      assert.equal("v" + version, process.env.GITHUB_REF_NAME)
      console.log(name + "@" + version)
    })' "$npm_cli" "$folder/npm/$tarball") && [ -n "$spec" ] ||
    fail "$tarball has an unexpected package.json; nothing was published"
  specs+=("$spec")
done

for index in "${!tarballs[@]}"; do
  npm publish "$folder/npm/${tarballs[index]}" --provenance=true --ignore-scripts --loglevel=error ||
    [ "$(npm view "${specs[index]}" gitHead --prefer-online)" = "$(git rev-parse HEAD)" ] ||
    fail "${specs[index]} is not published from this commit: run the job again, or release a higher version if it is taken"
done

# The release is a draft until every file is uploaded, and is never changed afterwards.
release() { gh release "$1" "$tag" --repo "$GITHUB_REPOSITORY" "${@:2}"; }
is_draft=$(release view --json isDraft --jq .isDraft) ||
  release create --draft --verify-tag --title "${tag#v}" --notes-file "$folder/workflow/notes.md"
[ "$is_draft" != false ] || exit 0
tar -cf "$folder/apt.tar" -C "$folder" apt
mapfile -d '' files < <(find "$folder" -maxdepth 1 -type f -print0 | LC_ALL=C sort -z)
release upload --clobber "${files[@]}"
release edit --draft=false

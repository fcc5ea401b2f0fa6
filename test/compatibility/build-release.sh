#!/usr/bin/env bash
# build-release.sh COMMIT: builds that commit once, without the portal, in .cache/releases/COMMIT. Run it at the root of the repository.
set -euo pipefail
commit=$1 folder=$PWD/.cache/releases/$1
mkdir -p "$(dirname "$folder")"
exec 9>"$folder.lock"
flock 9
[ -e "$folder/.complete" ] && exit

rm -rf "$folder"
mkdir "$folder"
git archive "$commit" | tar -x -C "$folder"
# Hard links save most of an install: npm replaces only the packages that differ. The release's ./drvs checks the result.
shopt -s nullglob
cp -al --parents node_modules {apps,libs}/*/node_modules "$folder"
cd "$folder"
rm -f node_modules/.drvs-lock
# npm rewrites this file in place, so it must not stay a link to ours.
cp --remove-destination ../../../node_modules/.package-lock.json node_modules
npm install --no-save --ignore-scripts --include=dev --no-audit --no-fund --prefer-offline --loglevel=error
DRVS_SKIP_INSTALL='' ./drvs --version
node scripts/build.mjs --all --no-portal --quiet
touch .complete

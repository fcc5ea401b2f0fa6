#!/usr/bin/env bash
# build-release.sh COMMIT: builds that commit once, without the portal, and links .cache/releases/COMMIT to it. Run it at the root of
# the repository. A release never changes, so all checkouts share its build. Root's must be readable by the users of containers.
set -euo pipefail
umask 022
if [ "$UID" = 0 ]; then cache=/var/cache; else cache=${XDG_CACHE_HOME:-$HOME/.cache}; fi
commit=$1 root=$PWD folder=$cache/drvs-tests/releases/$1
mkdir -p "$(dirname "$folder")" .cache/releases
exec 9>"$folder.lock"
flock 9
[ -e ".cache/releases/$commit/.complete" ] && exit
rm -rf ".cache/releases/$commit"
ln -s "$folder" ".cache/releases/$commit"
[ -e "$folder/.complete" ] && exit

rm -rf "$folder"
mkdir "$folder"
git archive "$commit" | tar -x -C "$folder"
# Hard links save most of an install: npm replaces only the packages that differ. The release's ./drvs checks the result.
shopt -s nullglob
modules=(node_modules {apps,libs}/*/node_modules)
cp -al --parents "${modules[@]}" "$folder" 2>/dev/null || cp -a --parents "${modules[@]}" "$folder"
cd "$folder"
rm -f node_modules/.drvs-lock
# npm rewrites this file in place, so it must not stay a link to ours.
cp --remove-destination "$root/node_modules/.package-lock.json" node_modules
npm install --no-save --ignore-scripts --include=dev --no-audit --no-fund --prefer-offline --loglevel=error
DRVS_SKIP_INSTALL='' ./drvs --version
node scripts/build.mjs --all --no-portal --quiet
touch .complete

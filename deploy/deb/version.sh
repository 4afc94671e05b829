#!/bin/sh
# Prints a version in a form that dpkg sorts correctly: version.sh v1.2.3
# A release candidate sorts before its release, and a later build sorts after it. A build that
# follows no release sorts before all releases.
set -eu

v=${1#v}
case $v in
[0-9]*.[0-9]*.[0-9]*-[0-9]*-g[0-9a-f]*) v=$(echo "$v" | sed -E 's/-([0-9]+)-g/+\1.g/; s/-dirty$/.dirty/; s/-/~/g') ;;
[0-9]*.[0-9]*.[0-9]*) v=$(echo "$v" | sed -E 's/-dirty$/+dirty/; s/-/~/g') ;;
*) v=0.0.0~$(echo "$v" | sed -E 's/[^A-Za-z0-9.+~]+/./g') ;;
esac
echo "$v-1"

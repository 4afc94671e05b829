#!/bin/sh
# This script installs what `make docs` needs beside Go: deps.sh FOLDER
# mkdocs and its theme come from Debian. Debian 12 has no lychee, so that comes from
# conda-forge into FOLDER, unless it is on the PATH.
set -eu

# A package and the program or file that shows that it is there.
PACKAGES='mkdocs mkdocs
mkdocs-material /usr/share/mkdocs/themes/material/main.html
python3-pymdownx /usr/lib/python3/dist-packages/pymdownx/slugs.py'
LYCHEE=0.23.0

export LC_ALL=C DEBIAN_FRONTEND=noninteractive

say() { printf 'docs deps: %s\n' "$*" >&2; }
fail() {
	say "$*"
	exit 1
}

# present PROBE: does the command or the file exist?
present() {
	case $1 in
	/*) [ -e "$1" ] ;;
	*) command -v "$1" >/dev/null 2>&1 ;;
	esac
}

lacking() {
	printf '%s\n' "$PACKAGES" | while read -r package probe; do
		present "$probe" || printf '%s ' "$package"
	done
}

if ! present lychee && ! present "${1:?name the folder for lychee}/bin/lychee"; then
	present micromamba || fail "lychee is missing. Put lychee $LYCHEE on the PATH, or install micromamba, which fetches it"
	say "installing lychee $LYCHEE into $1"
	micromamba create -q -y -p "$1" -c conda-forge "lychee=$LYCHEE" >&2 || fail "micromamba could not install lychee, see above"
fi

missing=$(lacking)
[ -n "$missing" ] || exit 0
command -v apt-get >/dev/null 2>&1 || fail "this is not a Debian machine. Install by hand: $missing"
[ "$(id -u)" = 0 ] || fail "missing packages: $missing. Run this script as root, or: apt-get install --no-install-recommends $missing"
say "installing $missing"
# shellcheck disable=SC2086 # a list of package names
if ! apt-get -qq install -y --no-install-recommends $missing >/dev/null 2>&1; then
	apt-get -qq update || fail "apt-get update failed: check the apt sources and the network"
	# shellcheck disable=SC2086
	apt-get -qq install -y --no-install-recommends $missing >&2 || fail "apt-get install $missing failed, see above"
fi
missing=$(lacking)
[ -z "$missing" ] || fail "installed, but not where they are expected: $missing. Correct the list PACKAGES in $0 for this release"

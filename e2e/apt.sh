# shellcheck shell=sh
# Functions that download packages of another Debian suite or architecture. The caller sets CACHE.

# mirror prints "URI keyring" for this machine's Debian archive. It picks the main suite, because
# security and updates lack the required packages. It reads both formats of apt sources.
mirror() {
	codename=$(. /etc/os-release && printf '%s' "${VERSION_CODENAME:-}")
	apt-get indextargets --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' |
		while read -r uri release component; do
			[ "$release $component" = "$codename main" ] || continue
			key=$(cat /etc/apt/sources.list.d/*.sources 2>/dev/null | awk -v uri="${uri%/}" '
				/^$/ { if (hit && key) exit } /^[Uu][Rr][Ii]s:/ { sub(/\/$/, "", $2); hit = ($2 == uri) }
				/^[Ss]igned-[Bb]y:/ && $2 ~ /^\// { key = $2; if (hit) { print key; exit } }')
			printf '%s %s\n' "$uri" "${key:-/usr/share/keyrings/debian-archive-keyring.gpg}"
			break
		done
}

# elsewhere SUITE ARCHITECTURE creates the folder $work with separate apt directories for
# apt_elsewhere. This keeps a newer suite or another architecture out of the machine's settings.
elsewhere() {
	found=$(mirror)
	[ -n "$found" ] || return 1
	work=$(mktemp -d "$CACHE/fetch.XXXXXX")
	mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
	printf 'deb [signed-by=%s] %s %s main\n' "${found#* }" "${found%% *}" "$1" >"$work/list"
	architecture=$2
}

apt_elsewhere() {
	tool=$1
	shift
	# apt downloads as the current user, because _apt cannot read a private cache folder.
	"$tool" -qq -oAPT::Architecture="$architecture" -oAPT::Architectures::="$architecture" \
		-oDir::Etc::sourcelist="$work/list" -oDir::Etc::sourceparts=/dev/null -oDir::State::Lists="$work/lists" \
		-oDir::Cache="$work/cache" -oDir::State::status=/dev/null -oAPT::Sandbox::User="$(id -un)" "$@"
}

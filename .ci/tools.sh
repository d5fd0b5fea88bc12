# Functions that install the programs and packages that .ci/run needs on a clean machine.

have_postgres() {
  command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null
}

# Installs a package. RUNLEVEL=1 prevents it from starting its services.
install() {
  local sudo=() apt=(apt-get -q -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
  [ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive "${apt[@]}" update
  # An unrelated package source can fail the update, so only the installation decides.
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 "${apt[@]}" install -y --no-install-recommends "$1"
}

# Installs Helm from conda-forge, because Debian has no package for it.
install_helm() {
  local folder=$PWD/artifacts/helm
  [ -x "$folder/bin/helm" ] || micromamba create -q -y -p "$folder" --override-channels -c conda-forge kubernetes-helm || return
  PATH+=:$folder/bin
}

# Reports that the program $1 is missing, which $2 needs. Fails in CI, where a skipped test would go unnoticed.
unavailable() {
  if [ "${CI:-}" = true ]; then
    echo "$1 is not installed and could not be installed. With CI=true, the run fails instead of skipping $2." >&2
    return 1
  fi
  echo "$1 is not installed and could not be installed. Skipping $2." >&2
}

install_tools() {
  local tool code=0
  have_postgres || install postgresql || unavailable PostgreSQL "its installation" || code=1
  command -v helm >/dev/null || install_helm || unavailable Helm "the tests that render the chart" || code=1

  for tool in chromium:chromium pgbouncer:pgbouncer python3:python3 node:nodejs npm:npm ip:iproute2 nft:nftables promtool:prometheus; do
    PATH=$PATH:/usr/sbin command -v "${tool%:*}" >/dev/null || install "${tool#*:}" || unavailable "${tool%:*}" "the tests that use it" || code=1
  done

  if ! git cat-file -e '45632c7b^{commit}' 2>/dev/null; then
    echo "This clone lacks the previous release's commit. Skipping the tests that upgrade from it." >&2
  fi
  return "$code"
}

# Prints the newest version of the package $1 that matches the pattern $2 and restores. The MSBuild property $3 receives
# the version, and `dotnet restore` receives the remaining arguments.
newest_restorable() {
  local version
  # A tilde sorts a preview before its release.
  for version in $(dotnet package search "$1" --exact-match --prerelease --format json |
    sed -n 's/.*"version": "\(.*\)".*/\1/p' | grep "$2" | tr - '~' | sort -Vru | tr '~' - | head -20); do
    dotnet restore "${@:4}" "-p:$3=$version" >&2 && echo "$version" && return
  done
  echo "No version of $1 that matches '$2' could be restored." >&2
  return 1
}

# Functions that install the programs that .ci/run needs on a clean machine.

have_postgres() {
  command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null
}

# Installs a package. RUNLEVEL=1 prevents it from starting its services.
install() {
  local sudo=()
  [ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q update &&
    "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get -q install -y --no-install-recommends "$1"
}

# Installs Helm from conda-forge, because Debian has no package for it.
install_helm() {
  local folder=$PWD/artifacts/helm
  [ -x "$folder/bin/helm" ] || micromamba create -q -y -p "$folder" --override-channels -c conda-forge kubernetes-helm || return
  PATH+=:$folder/bin
}

install_tools() {
  local tool
  if ! have_postgres && ! install postgresql; then
    echo "PostgreSQL is not installed and could not be installed." >&2
  fi

  if ! command -v chromium >/dev/null && ! install chromium; then
    echo "Chromium is not installed and could not be installed. Skipping the console tests." >&2
  fi

  if ! PATH=$PATH:/usr/sbin command -v pgbouncer >/dev/null && ! install pgbouncer; then
    echo "PgBouncer is not installed and could not be installed. Skipping the pooler tests." >&2
  fi

  if ! command -v helm >/dev/null && ! install_helm; then
    echo "Helm is not installed and could not be installed with micromamba. Skipping the tests that render the chart." >&2
  fi

  for tool in python3:python3 node:nodejs npm:npm ip:iproute2 nft:nftables; do
    if ! PATH=$PATH:/usr/sbin command -v "${tool%:*}" >/dev/null && ! install "${tool#*:}"; then
      echo "${tool%:*} is not installed and could not be installed. Skipping the tests that use it." >&2
    fi
  done

  if ! git cat-file -e 'd1c4002^{commit}' 2>/dev/null; then
    echo "This clone lacks the first release's commit. Skipping the tests that upgrade from it." >&2
  fi
}

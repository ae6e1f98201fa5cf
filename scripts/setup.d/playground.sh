# What `npm start` needs, without root and without a change to the machine. Part of scripts/setup.

need_namespaces() {
  have unshare || missing "unshare is missing. Install the package util-linux."
  if [[ $(id -u) == 0 ]]; then
    need_rights
    return
  fi
  local said
  said=$(unshare --user --map-root-user --mount --net --pid --fork --mount-proc true 2>&1) ||
    missing "this machine doesn't let you create user namespaces ($said)." \
      "Run the playground as root instead:" $'\n ' 'sudo env "PATH=$PATH" npm start'
}

# --- Debian's programs, unpacked in the cache -------------------------------------------------

# lab/playground/main.ts adds its directory `bin` to PATH.
tools=$cache/tools
tool_needs=(
  ip:iproute2 nft:nftables conntrack:conntrack sysctl:procps etcd:etcd-server curl:curl bird:bird2
  {iptables,ip6tables}{,-save,-restore}:iptables busybox:busybox
)
fedora_packages="iproute nftables conntrack-tools procps-ng etcd curl bird iptables-nft busybox"

# Prints program:package for each program that is missing.
missing_tools() {
  local need
  for need in "${tool_needs[@]}"; do
    debian_has "${need%%:*}" || [[ -x $tools/bin/${need%%:*} ]] || echo "$need"
  done
}

missing_tool_packages() { missing_tools | cut -d: -f2 | sort -u | xargs; }

need_tools() {
  if [[ -z $(missing_tools) ]] || has_apt; then return; fi
  local programs
  programs=$(missing_tools | cut -d: -f1 | xargs)
  have dnf || missing "these programs are missing: $programs." \
    "Install them with this machine's package manager, and run the command again."
  missing "these programs are missing: $programs. Install them, and run the command again:" \
    $'\n ' "sudo dnf install $fedora_packages"
}

setup_tools() {
  # Downloads may need the curl that is unpacked here.
  PATH=$PATH:$tools/bin
  if [[ -z $(missing_tools) ]]; then return; fi
  step tools "unpacking Debian packages in the cache ($(missing_tool_packages))" unpack_tools
}

# apt-get checks the signatures, and adds the libraries that the machine doesn't have.
unpack_tools() {
  local scratch=$tools/.new packages archive need
  read -ra packages <<<"$(missing_tool_packages)"
  if ((${#packages[@]} == 0)); then return; fi
  rm -rf "$scratch"
  mkdir -p "$scratch"/{lists,archives}/partial "$tools"/{bin,root}
  local apt=(
    apt-get --quiet --yes --no-install-recommends -o Debug::NoLocking=true
    -o Dir::State::Lists="$scratch/lists" -o Dir::Cache="$scratch" -o Acquire::Languages=none
  )
  "${apt[@]}" update || say "'apt-get update' reported an error; using the lists that it got"
  "${apt[@]}" install --download-only --reinstall "${packages[@]}"
  for archive in "$scratch"/archives/*.deb; do dpkg-deb --extract "$archive" "$tools/root"; done
  for need in $(missing_tools); do write_launcher "${need%%:*}"; done
  rm -rf "$scratch"
}

# `write_launcher PROGRAM` writes a script that starts an unpacked program with its libraries.
write_launcher() {
  # Debian chooses between two variants of iptables only when it installs the package.
  local name=${1/tables/tables-nft} libraries=lib/$(uname -m)-linux-gnu program
  program=$(PATH=$(printf '%s:' "$tools"/root/{usr/,}{sbin,bin}) type -P "$name") ||
    failed "Debian's packages contain no program $name."
  cat >"$tools/.new/$1" <<END
#!/bin/sh
export LD_LIBRARY_PATH="$tools/root/usr/$libraries:$tools/root/$libraries"
export XTABLES_LIBDIR="$tools/root/usr/$libraries/xtables"
exec "$program" "\$@"
END
  chmod 755 "$tools/.new/$1"
  mv "$tools/.new/$1" "$tools/bin/"
}

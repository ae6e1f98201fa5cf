# The kernel of a lab node in QEMU. Part of scripts/setup. See test/lab/guest/guest.ts.

guest=$cache/guest-1
current_nft=$cache/nft-trixie

# Other distributions have other packages, so their tests with a guest are skipped.
has_guest_kernel() {
  has_apt && [[ $(uname -m) == x86_64 ]] && grep -qsx VERSION_CODENAME=bookworm /etc/os-release
}

setup_guest() {
  if [[ -d $guest && -d $current_nft ]]; then return; fi
  # The steps below need kmod, mmdebstrap, and apt's lists.
  join_background
  step guest "unpacking Debian's kernel" install_guest
  step nft "unpacking Debian 13's nft" install_current_nft
}

# Unpacks Debian 13's nft with its libraries. See test/netns/current-nft.ts.
install_current_nft() {
  if [[ -d $current_nft ]]; then return; fi
  rm -rf --one-file-system "$current_nft.new"
  mmdebstrap --variant=extract --include=nftables trixie "$current_nft.new"
  mv "$current_nft.new" "$current_nft"
}

download_guest_packages() {
  local kernel
  kernel=$(apt-cache depends linux-image-amd64 | awk '$1 == "Depends:" { print $2; exit }')
  [[ -n $kernel ]] && apt-get -q download "$kernel" busybox-static
}

# The packages are only unpacked. An installed kernel would change how this machine boots.
install_guest() {
  if [[ -d $guest ]]; then return; fi
  rm -rf "$guest.new"
  mkdir -p "$guest.new"/initrd/{modules,host}
  cd "$guest.new"
  download_guest_packages || { apt-get -q update && download_guest_packages; }
  local package version module
  for package in *.deb; do dpkg-deb --extract "$package" .; done
  version=$(ls lib/modules)
  depmod --basedir . "$version"
  mv "boot/vmlinuz-$version" vmlinuz

  # The initial RAM disk only mounts this machine's files, and starts the program `init`.
  cp bin/busybox initrd
  {
    echo '#!/busybox sh'
    modprobe --dirname . --set-version "$version" --show-depends --all virtio_pci 9pnet_virtio 9p |
      awk '!seen[$2]++ { print $2 }' | while read -r module; do
      cp "$module" initrd/modules
      echo "/busybox insmod /modules/${module##*/}"
    done
    echo '/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host'
    echo 'exec /busybox switch_root /host "$@"'
  } >initrd/init
  chmod +x initrd/init
  (cd initrd && find . | ./busybox cpio -o -H newc) >initrd.cpio
  rm -r ./*.deb bin boot initrd usr
  mv "$guest.new" "$guest"
}

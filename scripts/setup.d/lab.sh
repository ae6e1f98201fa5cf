# What the tests run: Kubernetes, helm, other speakers, and the program of the pods.
# Part of scripts/setup.

# Both the publishers and conda-forge have these versions.
kubernetes_version=v1.34.3
helm_version=v3.19.0
helm4_version=v4.2.0
metallb_version=$(required test/peers/metallb go.universe.tf/metallb)

# --- Kubernetes and helm ------------------------------------------------------------------

kubernetes_programs=(kube-apiserver kube-controller-manager kube-proxy kubectl)

setup_kubernetes() {
  provide "kubernetes-$kubernetes_version" get_kubernetes "${kubernetes_programs[@]}"
}

get_kubernetes() {
  local scratch=$1
  shift
  download "$scratch" "${@/#/dl.k8s.io/release/$kubernetes_version/bin/linux/$architecture/}" ||
    from_conda "$scratch" kubernetes-{server,node,client}="${kubernetes_version#v}" -- "$@"
}

setup_helm() { provide "helm-$helm_version" get_helm helm; }

# Only tests need it. They run the chart with both major versions.
setup_helm4() { (helm_version=$helm4_version && setup_helm); }

get_helm() {
  local scratch=$1 archive=helm-$helm_version-$system-$architecture.tar.gz
  if download "$scratch" "get.helm.sh/$archive"; then
    tar -xzf "$scratch/$archive" -C "$scratch" --strip-components=1 "$system-$architecture/helm"
  else
    from_conda "$scratch" kubernetes-helm="${helm_version#v}" -- helm
  fi
}

# --- The program of the pods, and other speakers: always compiled, in seconds ------------------

# Directory of the cache for the program of one of our own Go modules.
folder_of() { printf '%s-%s' "${1##*/}" "$(go_sources_sum "$1")"; }

build_backend() { go_build "$1" test/lab/images/backend "" .; }

build_metallb() {
  local sources
  go_build "$1" test/peers/metallb "" go.universe.tf/metallb/{controller,speaker}
  # Its chart and its manifests, as users install it.
  sources=$(cd "$root/test/peers/metallb" &&
    GOFLAGS=-mod=readonly go list -m -f '{{.Dir}}' go.universe.tf/metallb)
  mkdir "$1/install"
  cp -r --no-preserve=mode "$sources/charts/metallb" \
    "$sources/config/manifests/metallb-native.yaml" "$1/install/"
}

need_pods() { [[ -x $cache/bin/$(folder_of test/lab/images/backend)/backend ]] || need_go; }
need_peers() { [[ -x $cache/bin/metallb-$metallb_version/install ]] || need_go; }

setup_pods() { provide "$(folder_of test/lab/images/backend)" build_backend backend; }

setup_peers() { provide "metallb-$metallb_version" build_metallb controller speaker install; }

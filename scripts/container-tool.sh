# What the scripts that build or push the image share. Works with macOS's bash 3.2.
#
#   CONTAINER_TOOL  docker or podman; the default is the first of them that answers
#   BASE_IMAGE      the base image of the build; the default is in the Dockerfile

choose_container_tool() {
  for tool in ${CONTAINER_TOOL:-docker podman}; do
    if "$tool" info >/dev/null 2>&1; then
      # The package podman-docker installs Podman under the name docker.
      if [[ $("$tool" --version 2>/dev/null) == podman* ]]; then tool=podman; fi
      if [[ $tool == docker ]]; then check_buildkit; fi
      return
    fi
  done
  echo "The image can't be built, because ${CONTAINER_TOOL:-Docker or Podman} doesn't answer." \
    "Start it, or install Docker from docs.docker.com/get-docker. If it's running," \
    "'docker info' or 'podman info' says what is wrong. For example, you may not be in the" \
    "group docker." >&2
  exit 2
}

# The Dockerfile needs BuildKit. Since Docker 23, that takes the plugin buildx, without which even
# this command fails: processBuilder in cmd/docker/builder.go of github.com/docker/cli.
check_buildkit() {
  if DOCKER_BUILDKIT=1 docker build --help >/dev/null 2>&1; then return; fi
  echo "The image can't be built, because Docker's plugin buildx is missing or broken. Install" \
    "the package docker-buildx or docker-buildx-plugin, or set CONTAINER_TOOL=podman." >&2
  exit 2
}

# `build_image ARCHITECTURE NAME`
build_image() {
  if [[ $1 != amd64 && $1 != arm64 ]]; then
    echo "Herald has images for amd64 and arm64, but not for $1." >&2
    exit 2
  fi
  local options=(--platform "linux/$1" --tag "$2")
  if [[ -n ${BASE_IMAGE:-} ]]; then options+=(--build-arg "BASE_IMAGE=$BASE_IMAGE"); fi
  if [[ $tool == podman ]]; then
    # Podman 4 doesn't set this argument for FROM, and would need an emulator.
    options+=(--build-arg "BUILDPLATFORM=$(podman info --format 'linux/{{.Host.Arch}}')")
  fi
  if [[ $tool == podman && ${BUILDAH_ISOLATION:-} == chroot ]]; then
    # Podman 5 would raise these limits, which fails where this machine is a container itself.
    options+=(--ulimit "nofile=$(ulimit -Hn)" --ulimit nproc=4096)
  fi
  # With attestations, the result would be a list of images, which `docker manifest` can't add to
  # another list.
  DOCKER_BUILDKIT=1 BUILDX_NO_DEFAULT_ATTESTATIONS=1 "$tool" build "${options[@]}" . >&2
}

# `check_registry MAKE-TARGET REGISTRY`
check_registry() {
  local LC_ALL=C # In a Turkish locale, a-z has no i.
  local form='^[A-Za-z0-9.-]+(:[0-9]+)?(/[a-z0-9._-]+)*$'
  if [[ $2 =~ $form ]]; then return; fi
  echo "$1: name a registry in lower case, without https:// and without a tag, for example:" \
    "make $1 REGISTRY=ghcr.io/your-name" >&2
  exit 2
}

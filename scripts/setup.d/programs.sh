# Programs that are downloaded from their publisher or built from their Go module, in the cache.
# Part of scripts/setup.

# `provide FOLDER GET PROGRAM...` makes sure that a directory of the cache has these programs.
# For the missing ones, it calls `GET SCRATCH PROGRAM...`, which must put them into SCRATCH.
provide() {
  local name=$1 get=$2
  shift 2
  if [[ -z $(absent "$cache/bin/$name" "$@") ]]; then return; fi
  step "$name" "installing $name" fill "$cache/bin/$name" "$get" "$@"
}

absent() {
  local folder=$1 program
  shift
  for program in "$@"; do
    in_assets "$program" || [[ -x $folder/$program ]] || printf '%s\n' "$program"
  done
}

fill() {
  local folder=$1 get=$2 program programs scratch=$1/.new
  shift 2
  read -ra programs <<<"$(absent "$folder" "$@" | xargs)"
  if ((${#programs[@]} == 0)); then return; fi
  rm -rf "$scratch"
  mkdir -p "$scratch"
  "$get" "$scratch" "${programs[@]}"
  # A rename is atomic: an incomplete program never has its final name.
  for program in "${programs[@]}"; do
    chmod 755 "$scratch/$program"
    mv "$scratch/$program" "$folder/$program"
  done
  rm -rf "$scratch"
}

# --- Downloads ----------------------------------------------------------------------------

case $(uname -m) in
  x86_64) architecture=amd64 ;;
  aarch64) architecture=arm64 ;;
  *) architecture=$(uname -m) ;;
esac

# `download FOLDER HOST/PATH...` fetches files, each of which has its publisher's checksum at the
# same address with .sha256.
# It fails, with the reason and without a file, if a file is missing or has another checksum.
download() {
  local folder=$1 address addresses=() curl
  shift
  for address in "$@"; do addresses+=("${HERALD_DOWNLOADS:-https:/}/$address"); done
  curl=(
    curl --fail --fail-early --silent --show-error --location --proto-redir =https
    --connect-timeout 5 --remote-name-all
  )
  say "downloading from ${addresses[0]%/*}"
  # The checksums are small and come first: without a connection this costs only 5 s.
  if ! (cd "$folder" && "${curl[@]}" --max-time 30 "${addresses[@]/%/.sha256}") >&2; then
    say "the publisher can't be reached; curl's message is above"
  elif ! (cd "$folder" &&
    "${curl[@]}" --parallel --retry 2 --retry-all-errors --speed-limit 10000 \
    --speed-time 30 "${addresses[@]}") >&2; then
    say "the download was interrupted; curl's message is above"
  elif ! (cd "$folder" && check_sums "${@##*/}") >&2; then
    warn "a download from ${1%%/*} differs from its publisher's checksum and was deleted"
  else
    return 0
  fi
  (cd "$folder" && rm -f -- "${@##*/}")
  return 1
}

check_sums() {
  local file
  for file in "$@"; do printf '%s  %s\n' "$(cut -d' ' -f1 "$file.sha256")" "$file"; done |
    sha256 --check --strict --quiet
}

# `from_conda FOLDER PACKAGE... -- PROGRAM...` takes programs from conda-forge, for machines that
# don't reach the publishers.
from_conda() {
  local folder=$1 packages=() program
  shift
  while [[ $1 != -- ]]; do packages+=("$1"); shift; done
  shift
  have micromamba ||
    missing "can't download $*. Connect this machine to the internet, or install micromamba," \
      "which gets them from conda-forge. Then run this again."
  say "getting ${packages[*]} from conda-forge"
  micromamba create --yes --quiet --prefix "$folder/conda" --channel conda-forge "${packages[@]}" \
    >&2 || failed "conda-forge has no ${packages[*]}; the message of micromamba is above"
  for program in "$@"; do mv "$folder/conda/bin/$program" "$folder/"; done
}

# --- Go -----------------------------------------------------------------------------------

need_go() {
  have go || missing "Go is missing, but the lab's programs are built with it." \
    "Install Go 1.21 or later from go.dev/dl."
  local minor
  minor=$(cd / && GOTOOLCHAIN=local go env GOVERSION | sed -n 's/^go1\.\([0-9]*\).*/\1/p')
  ((${minor:-0} >= 21)) ||
    missing "this version of Go is too old for the lab's programs." \
      "Install Go 1.21 or later from go.dev/dl."
}

# `go_build SCRATCH MODULE LDFLAGS PACKAGE...` builds static programs, all in one go: they share
# most of what they are made of.
go_build() {
  local scratch=$1 module=$2 ldflags=$3
  shift 3
  need_go
  (cd "$root/$module" &&
    CGO_ENABLED=0 GOFLAGS=-mod=readonly GOWORK=off go build -o "$scratch/" \
    -ldflags="-s -w $ldflags" "$@")
}

# `required MODULE-FOLDER MODULE` prints the version of MODULE that the folder's go.mod requires.
required() { sed -n "s|^require $2 ||p" "$root/$1/go.mod"; }

# Prints a short hash of the sources of one of our Go modules. It's part of the name of the built
# program's directory, so a change causes a new build. lab/programs.ts computes the same hash.
go_sources_sum() {
  (cd "$root/$1" && export LC_ALL=C && cat go.mod $(ls go.sum 2>/dev/null) *.go | sha256 |
    cut -c1-16)
}

# shellcheck shell=bash
# The large examples, on real clusters. The examples that releases embed are in the part tests.

clusters="$LIBRARY $AGENT examples/local.sh examples/three.sh examples/guest"

check long primer3 "$clusters $(script_files cc cc_boinc heavy)" examples/primer3
primer3() {
  step "old C and C++, unchanged: primer3"
  need_compilers
  need llvm-14 cmake
  fetch_lists # by which the source is found
  tests ./cmd/sheaf -run "$(scripts cc cc_boinc heavy)" -args -long
  cluster primer3 --tasks 220 DIR
}

check long containers "$clusters" examples/containers lab/{bench,trials,figures}
containers() {
  need_lab
  step "Fortran in an image, beside a liar"
  need mmdebstrap umoci skopeo gfortran
  cluster containers --images "$TOOLS/images" DIR
  "$BUILT/sheaf-lab" bench image "$TOOLS/images/fortran.tar" --runs 1 --json | tail -n 1
}

check long downloads "$NODE $AGENT $HARNESS" deploy/nginx-mirror.conf
downloads() {
  step "who sends the downloads, with and without nginx"
  need nginx-light
  tests ./cmd/sheaf -run DownloadTraffic -args -long
}

check long training "$clusters" examples/{mnist,federated,evolution} deploy/nginx-mirror.conf
training() {
  step "a few rounds of training, beside a liar: behind nginx with a frozen disk, and while machines are killed"
  need nginx-light curl e2fsprogs
  mnist() { cluster mnist "$@" DIR; }
  mnist --rounds 2 --cache --freeze --root afdf1d0e1520d2dd4d895d8e445da89f193fe4f427c5fdc648cec9b1b5ad67d9 federated
  mnist --rounds 4 --kill --root eccab9be716979f0268ce1bc634933f6a0d7759881974b5c1b2746bdf76f2e51 evolution
}

#!/bin/sh
# images.sh FOLDER makes scipy.tar, r.tar and fortran.tar there, unless they are
# there already. Each is one layer on the same small Debian.
#
# It runs as root on Debian 12, with mmdebstrap, umoci, skopeo, gfortran and
# python3-pip, and takes Debian's packages from where this machine takes them.
set -eu
if [ $# -ne 1 ]; then
	echo "usage: $0 FOLDER" >&2
	exit 2
fi
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
mkdir -p -- "$1"
CDPATH='' cd -- "$1"
if [ -e scipy.tar ] && [ -e r.tar ] && [ -e fortran.tar ]; then exit; fi

for tool in mmdebstrap umoci skopeo gfortran pip; do
	command -v "$tool" >/dev/null && continue
	echo "$0: There is no $tool. Run: apt-get install mmdebstrap umoci skopeo gfortran python3-pip" >&2
	exit 1
done
if [ "$(id -u)" != 0 ]; then
	echo "$0: Only root can install packages into an image. Run this with sudo." >&2
	exit 1
fi
trap 'rm -rf bundle part.tar' EXIT
trap 'exit 1' HUP INT TERM

# base makes the layer that all share, in the folder layout, and keeps it for images that are made later.
base() {
	echo "Making the base."
	sources=/etc/apt/sources.list.d/debian.sources
	[ -e "$sources" ] || sources=/etc/apt/sources.list
	mmdebstrap --quiet --variant=apt --include=libgfortran5 --dpkgopt=force-unsafe-io \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
		--dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
		bookworm part.tar "$sources"
	rm -rf layout
	umoci init --layout layout
	umoci new --image layout:empty
	umoci raw add-layer --image layout:empty --tag base part.tar
}

# packages NAME... installs Debian's packages into the image that is being made.
packages() {
	chroot bundle/rootfs sh -ec 'apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@"
		apt-get clean; rm -r /var/lib/apt/lists/*' sh "$@" >bundle/apt.log 2>&1 || {
		tail bundle/apt.log >&2
		exit 1
	}
}

# image NAME makes NAME.tar of the base and what the function add_NAME adds to it.
image() {
	[ ! -e "$1.tar" ] || return 0
	umoci stat --image layout:base >/dev/null 2>&1 || base
	echo "Making $1.tar."
	rm -rf bundle part.tar
	umoci unpack --image layout:base bundle
	"add_$1"
	umoci repack --image "layout:$1" bundle
	skopeo copy --quiet "oci:layout:$1" oci-archive:part.tar
	mv part.tar "$1.tar"
}

# Debian's own scipy would bring a C++ compiler and Boost with it.
add_scipy() {
	packages python3
	pip install --quiet --root-user-action=ignore --only-binary=:all: --python-version 3.11 --no-compile \
		--target bundle/rootfs/usr/local/lib/python3.11/dist-packages numpy==2.2.6 scipy==1.15.3
	# An image cannot be written to, so each task would compile anew what it imports.
	chroot bundle/rootfs python3 -c 'import scipy.integrate, scipy.optimize'
}

add_r() { packages r-base-core; }

add_fortran() { gfortran -O2 -o bundle/rootfs/usr/local/bin/orbits "$here/orbits.f90"; }

image scipy
image r
image fortran

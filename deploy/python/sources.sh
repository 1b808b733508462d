#!/bin/sh
# Fetches the sources into the current folder, and checks them. build.sh calls it.
set -eu
# shellcheck source=deploy/python/fetch.sh
. "$RECIPE/fetch.sh"

fetch_debian python3.11 zlib bzip2
sha256sum --check <<-end
	2411c74bda5bbcfcddaf4531f66d1adc73f247f529aee981b029513aefdbf849  python3.11_3.11.2.orig.tar.gz
	71feb7947e3c00ef125f83b79a4e529bde31171e5babe48b391f06758d1ab0a1  zlib_1.2.13.dfsg.orig.tar.bz2
	ab5a03176ee106d3f0fa90e381da478ddae405918153cca248e682cd0c4a2269  bzip2_1.0.8.orig.tar.gz
end

# Cython is compiled for amd64, and plain Python elsewhere.
cat >requirements.txt <<-'end'
	numpy==2.2.6 --hash=sha256:e29554e2bef54a90aa5cc07da6ce955accb83f21ab5de01a62c8478897b264fd
	Cython==3.0.12 --hash=sha256:563de1728c8e48869d2380a1b76bbc1b1b1d01aba948480d68c1d05e52d20c92 \
	    --hash=sha256:0038c9bae46c459669390e53a1ec115f8096b2e4647ae007ff1bf4e6dee92806
end
fetch_pypi --no-binary numpy -r requirements.txt

#!/bin/sh
# Fetches the sources into the current folder, and checks them. build.sh calls it.
set -eu

# Debian's come from the archive that this machine uses, with lists of our own: the system's stay as they are.
mkdir -p apt/lists/partial apt/archives/partial apt/none
# shellcheck disable=SC2016 # a field of apt's
apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Release: bookworm' 'Component: main' | grep -m 1 '/debian/$' |
	sed 's/.*/deb-src & bookworm main/' >apt/sources.list
apt() {
	apt-get -o Dir::Etc::SourceList="$PWD/apt/sources.list" -o Dir::Etc::SourceParts="$PWD/apt/none" \
		-o Dir::State::Lists="$PWD/apt/lists" -o Dir::Cache="$PWD/apt" -o APT::Sandbox::User="$(id -un)" "$@"
}
apt update
apt source --download-only python3.11 zlib bzip2
rm -r apt
sha256sum --check <<-end
	2411c74bda5bbcfcddaf4531f66d1adc73f247f529aee981b029513aefdbf849  python3.11_3.11.2.orig.tar.gz
	71feb7947e3c00ef125f83b79a4e529bde31171e5babe48b391f06758d1ab0a1  zlib_1.2.13.dfsg.orig.tar.bz2
	ab5a03176ee106d3f0fa90e381da478ddae405918153cca248e682cd0c4a2269  bzip2_1.0.8.orig.tar.gz
end

# pip would compile numpy for this machine only to learn its version. This build backend reads it instead.
cat >mesonpy.py <<-end
	import os, shutil
	def prepare_metadata_for_build_wheel(folder, config_settings=None):
	    os.mkdir(folder + "/numpy.dist-info")
	    shutil.copy("PKG-INFO", folder + "/numpy.dist-info/METADATA")
	    return "numpy.dist-info"
end
# Cython is compiled for amd64, and plain Python elsewhere.
cat >requirements.txt <<-'end'
	numpy==2.2.6 --hash=sha256:e29554e2bef54a90aa5cc07da6ce955accb83f21ab5de01a62c8478897b264fd
	Cython==3.0.12 --hash=sha256:563de1728c8e48869d2380a1b76bbc1b1b1d01aba948480d68c1d05e52d20c92 \
	    --hash=sha256:0038c9bae46c459669390e53a1ec115f8096b2e4647ae007ff1bf4e6dee92806
end
PYTHONPATH=$PWD "$PYTHON" -m pip download --no-deps --no-binary numpy --no-build-isolation --require-hashes -r requirements.txt

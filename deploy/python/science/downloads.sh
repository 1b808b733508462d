#!/bin/sh
# Fetches the sources of the large runtimes, and checks them.
set -eu
# shellcheck source=deploy/python/fetch.sh
. "$RECIPE/fetch.sh"

fetch_debian freetype libf2c2 libjpeg-turbo qhull
rm -f ./*.debian.tar.* ./*.orig-* ./*.asc
sha256sum --check <<-end
	7dedb6b9adf331559daea614a83b8de42a753e685ec8e1c4bdb4529eb880b0d1  freetype_2.12.1+dfsg.orig.tar.xz
	348c21e93752fd93d80ac5cc75f2e34e09bd7de3ae1aa3539eb8005c5a7e61d6  libf2c2_20140711.orig.tar.xz
	254f3642b04e309fee775123133c6464181addc150499561020312ec61c1bf7c  libjpeg-turbo_2.1.5.orig.tar.gz
	b5c2d7eb833278881b952c8a52d20179eab87766b00b865000469a45c1838b7e  qhull_2020.2.orig.tar.gz
end
fetch_pypi --no-binary :all: -r "$RECIPE/science/sources.txt"
fetch_pypi --only-binary :all: -r "$RECIPE/science/wheels.txt"

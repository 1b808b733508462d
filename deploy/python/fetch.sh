# shellcheck shell=sh
# Functions that download sources into the current directory.

# fetch_debian PACKAGE...: uses this machine's archive, with lists of our own, so that the system's stay as they are.
fetch_debian() {
	mkdir -p apt/lists/partial apt/archives/partial apt/none
	# shellcheck disable=SC2016 # a field of apt's
	apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Release: bookworm' 'Component: main' | grep -m 1 '/debian/$' |
		sed 's/.*/deb-src & bookworm main/' >apt/sources.list
	apt() {
		apt-get -o Dir::Etc::SourceList="$PWD/apt/sources.list" -o Dir::Etc::SourceParts="$PWD/apt/none" \
			-o Dir::State::Lists="$PWD/apt/lists" -o Dir::Cache="$PWD/apt" -o APT::Sandbox::User="$(id -un)" "$@"
	}
	apt update
	apt source --download-only "$@"
	rm -r apt
}

# fetch_pypi ARGUMENT...: pip would compile a source distribution for this machine only to learn its version. This
# build backend reads the version instead, under the names of all the backends that our sources use.
fetch_pypi() {
	mkdir -p setuptools && touch setuptools/__init__.py
	tee mesonpy.py cmeel.py >setuptools/build_meta.py <<-end
		import email, os, shutil
		def prepare_metadata_for_build_wheel(folder, config_settings=None):
		    name = email.message_from_file(open("PKG-INFO"))["Name"].replace("-", "_") + ".dist-info"
		    os.mkdir(f"{folder}/{name}")
		    shutil.copy("PKG-INFO", f"{folder}/{name}/METADATA")
		    return name
		class Backend:  # Pillow's derives from it
		    def build_wheel(self): pass
		    build_editable = build_wheel
		build_wheel = Backend().build_wheel
	end
	PYTHONPATH=$PWD "$PYTHON" -m pip download --no-deps --no-build-isolation --require-hashes "$@"
}

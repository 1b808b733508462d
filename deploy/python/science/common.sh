# shellcheck shell=sh
# What the stages of the large runtimes share. Each stage leaves its Python packages in ./site.

export WORK="${PWD%/*}" CLANG="$CC" # cmake replaces $CC
export PATH="$RECIPE/science/bin:$WORK/tools/bin:$PATH" PYTHONPATH="$WORK/tools" PYTHONDONTWRITEBYTECODE=1

# unpack NAME [DIRECTORY]: unpacks a source archive, and applies its patches.
unpack() {
	mkdir -p "${2-$1}"
	tar -xf "$WORK/downloads/$1"[-_][0-9]*.tar.* --strip-components=1 -C "${2-$1}"
	find "$RECIPE/science/patches" -name "$1-*.patch" | sort | xargs cat | patch -p1 --fuzz=0 -d "${2-$1}"
}

# compile DIRECTORY COMMAND...: compiles the files listed on standard input, into that directory.
compile() (
	mkdir -p "$1"
	directory=$1 && shift
	xargs realpath | (cd "$directory" && xargs -P "$(nproc)" -n 8 "$@" -w -c)
)

# describe NAME VERSION [FLAG]: tells pkg-config about a library. Libraries are linked only once, into the runtime.
describe() {
	printf 'Name: %s\nDescription:\nVersion: %s\nCflags: %s\n' "$1" "$2" "${3-}" >"$1.pc"
}

# add_metadata NAME [DIRECTORY]: lets importlib.metadata find an unpacked distribution.
add_metadata() {
	install -D -m 644 "${2-$1}/PKG-INFO" "site/$1-$(sed -n '0,/^Version: /s///p' "${2-$1}/PKG-INFO").dist-info/METADATA"
}

# build_with_meson NAME OPTION...: builds an unpacked distribution, and installs it.
build_with_meson() {
	name=$1 && shift
	PKG_CONFIG_LIBDIR=$PWD:$WORK/tools meson setup "$name/build" "$name" --cross-file "$WORK/tools/wasi.ini" --buildtype release \
		-Db_lto=false -Dpython.bytecompile=-1 -Dpython.platlibdir=/site -Dpython.purelibdir=/site "$@"
	ninja -C "$name/build" -j"$(nproc)" -k0
	meson install -C "$name/build" --quiet --no-rebuild --destdir "$PWD"
	add_metadata "$name"
}

# translate_fortran DIRECTORY FILE...: writes C in which subroutines return nothing and strings have no hidden lengths.
translate_fortran() {
	directory=$1 && shift
	f2c -a -A -R -w -d"$directory" "$@"
	sed -i -z -E 's/(Subroutine \*\/) int/\1 void/g; s/return 0;/return;/g
		s/,\s*ftnlen(\s+\w+_len)?//g; s/,\s*\(\s*ftnlen\s*\)\s*[0-9]+//g; s/xerbla_/blas_error/g' "$directory"/*.c
}

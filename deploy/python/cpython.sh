#!/bin/sh
# Compiles CPython, zlib and bzip2 in the current folder. build.sh calls it.
# shellcheck disable=SC2086 # $CC is a command with arguments
set -eu

mkdir zlib bzip2
tar -xf ../sources/python3.11_*.orig.tar.gz --strip-components=1
tar -xf ../sources/zlib_*.orig.tar.bz2 --strip-components=1 -C zlib
tar -xf ../sources/bzip2_*.orig.tar.gz --strip-components=1 -C bzip2
cat "$RECIPE"/patches/cpython-*.patch | patch -p1 --fuzz=0
cp "$RECIPE/patches/cpython-floats.h" Python

cat >Modules/Setup.local <<-end
	*static*
	zlib zlibmodule.c -Izlib
	_bz2 _bz2module.c -Ibzip2
	*disabled*
	_codecs_cn _codecs_hk _codecs_iso2022 _codecs_jp _codecs_kr _codecs_tw _multibytecodec
	_crypt audioop xxsubtype
end

# pkg-config would find the libraries of this machine.
CONFIG_SITE=Tools/wasm/config.site-wasm32-wasi CPP="$CC -E" PKG_CONFIG=false \
	./configure --host=wasm32-unknown-wasi --build="$(./config.guess)" --with-build-python="$PYTHON" \
	--with-pymalloc --without-computed-gotos --disable-test-modules --without-ensurepip

# Every task loads all machine code, so what computations seldom run is made small rather than fast.
cat >flags.mk <<-'end'
	LEVEL = -O2
	OPT = $(LEVEL) -DNDEBUG -fwrapv -Wno-int-conversion -DPy_DEFAULT_RECURSION_LIMIT=1000 -DWITH_PYMALLOC_RADIX_TREE=0
	Parser/%.o Python/Python-ast.o Python/ast%.o Python/compile.o Python/symtable.o Python/%config.o: LEVEL = -Oz
	Python/pylifecycle.o Python/sysmodule.o Modules/getpath.o Modules/posixmodule.o Modules/socketmodule.o: LEVEL = -Oz
	Modules/expat/%.o Modules/pyexpat.o Modules/_elementtree.o Modules/_asynciomodule.o Modules/_zoneinfo.o: LEVEL = -Oz
	# With -fwrapv, offsets would be added by instructions of their own. A sparse switch shall be one jump, too.
	Python/ceval.o: OPT += -fno-wrapv -mllvm -jump-table-density=5
	COMPRESSION = $(patsubst %,zlib/%.o,adler32 crc32 deflate inffast inflate inftrees trees uncompr zutil) \
		$(patsubst %,bzip2/%.o,blocksort bzlib compress crctable decompress huffman randtable)
	$(COMPRESSION): %.o: %.c ; $(CC) -O2 -w -DBZ_NO_STDIO -c $< -o $@
	libcompression.a: $(COMPRESSION) ; $(AR) rcs $@ $^
end
make -j"$(nproc)" -f Makefile -f flags.mk \
	libpython3.11.a libcompression.a Modules/_decimal/libmpdec/libmpdec.a Modules/expat/libexpat.a

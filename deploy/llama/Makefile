# Compiles llama.wasm in the current directory, which holds upstream's sources in llama.cpp. build.sh calls it.

recipe := $(dir $(lastword $(MAKEFILE_LIST)))
ggml := llama.cpp/ggml/src
SHEAF ?= sheaf

flags := -msimd128 -ffp-contract=off -ffile-prefix-map=$(recipe)= -DNDEBUG -D_GNU_SOURCE -DGGML_USE_CPU -DGGML_SCHED_MAX_COPIES=1 \
	-I$(recipe)include -I$(recipe)../../task/matmul -I$(recipe)../../task/tensors \
	$(addprefix -isystem ,$(ggml) $(ggml)/ggml-cpu $(addprefix llama.cpp/,include common src ggml/include vendor))

# Arithmetic is compiled for speed, and everything else for size.
arithmetic := $(addprefix $(ggml)/,ggml-quants.c $(addprefix ggml-cpu/,ggml-cpu.c quants.c arch/wasm/quants.c ops.cpp vec.cpp \
	binary-ops.cpp unary-ops.cpp tiled/tiled.cpp tiled/tiled-kernel.cpp))
others := $(addprefix $(ggml)/,ggml.c ggml-alloc.c ggml-backend.cpp ggml-backend-meta.cpp ggml-opt.cpp ggml-threading.cpp gguf.cpp ggml-cpu/ggml-cpu.cpp) \
	$(filter-out %/llama-quant.cpp,$(sort $(wildcard llama.cpp/src/*.cpp))) \
	$(addprefix llama.cpp/common/,strings.cpp json.cpp json-schema.cpp json-schema-to-grammar.cpp trie.cpp unicode.cpp \
	$(addprefix jinja/,lexer.cpp parser.cpp runtime.cpp string.cpp value.cpp))
own := $(notdir $(sort $(wildcard $(recipe)src/*.cpp)))

# The architectures are compiled in a few groups, because their headers take longer than they do.
groups := a-d e-l m-p q-z
upstream := $(addsuffix .o,$(arithmetic) $(others)) $(groups:%=models-%.o)

llama.wasm: $(upstream) $(own:=.o) licenses.o
	$(SHEAF) c++ -Wl,--strip-all -o $@ $^

# Every job passes the module on, so it carries its own notices.
llama-licenses.txt: llama.cpp/LICENSE llama.cpp/licenses/LICENSE-jsonhpp /usr/share/doc/wasi-libc/copyright
	tail -n +1 $^ >$@

licenses.o: llama-licenses.txt
	{ echo 'const char *licenses = R"notices('; cat $<; echo ')notices";'; } >licenses.cpp
	$(SHEAF) c++ -c -o $@ licenses.cpp

speed = $(if $(filter $<,$(arithmetic)),-O2,-Os)

llama.cpp/%.c.o: llama.cpp/%.c
	$(SHEAF) cc $(flags) -w $(speed) -c -o $@ $<

llama.cpp/%.cpp.o: llama.cpp/%.cpp
	$(SHEAF) c++ -std=c++17 $(flags) -include one-process.h -w $(speed) -c -o $@ $<

# common.cpp needs a whole operating system, but the grammars use only three of its functions.
llama.cpp/common/strings.cpp:
	sed -n -e '1i#include "common.h"' -e '/^std::.* string_\(join\|split\|repeat\)(/,/^}/p' llama.cpp/common/common.cpp >$@

models-%.o:
	printf '#include "%s"\n' $(sort $(wildcard llama.cpp/src/models/[$*]*.cpp)) >models-$*.cpp
	$(SHEAF) c++ -std=c++17 $(flags) -w -Oz -c -o $@ models-$*.cpp

%.cpp.o: $(recipe)src/%.cpp $(wildcard $(recipe)src/*.h)
	$(SHEAF) c++ -std=c++17 $(flags) -Wall -Wextra -Werror -O2 -mbulk-memory -c -o $@ $<

quantize.wasm: $(recipe)testdata/quantize.cpp llama.cpp/src/llama-quant.cpp.o $(upstream) $(addsuffix .cpp.o,attention backend products superblocks)
	$(SHEAF) c++ -std=c++17 $(flags) -Wall -Werror -Wl,--strip-all -o $@ $^

.PHONY: lint
lint:
	clang-tidy-19 --quiet $(own:%=$(recipe)src/%) $(recipe)testdata/quantize.cpp -- -std=c++17 --target=wasm32-wasi --sysroot=/usr \
		-isystem $(recipe)../../publisher/toolchain/support/include $(flags)

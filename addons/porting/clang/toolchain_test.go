package clang

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
)

// debian lists what Debian's packages install for one version of clang.
func debian(version string, parts ...string) (files []string) {
	of := map[string][]string{
		"clang": {"bin/clang", "lib/clang/" + version + ".0.6/include/stddef.h"},
		"tools": {"bin/wasm-ld", "bin/llvm-ar", "lib/clang/" + version + ".0.6/lib/wasi/libclang_rt.builtins-wasm32.a"},
		"c++":   {"lib/wasm32-wasi/libc++.a", "lib/wasm32-wasi/libc++abi.a"},
	}
	for _, part := range parts {
		for _, file := range of[part] {
			files = append(files, "usr/lib/llvm-"+version+"/"+file)
		}
	}
	return append(files, "usr/bin/clang-"+version+" -> ../lib/llvm-"+version+"/bin/clang")
}

func install(t *testing.T, files []string) (root string) {
	root = filepath.Join(t.TempDir(), "a [folder]")
	for _, file := range files {
		name, target, isLink := strings.Cut(file, " -> ")
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if isLink {
			wine.Lacks(t, "symbolic links")
			if err := os.Symlink(target, path); err != nil {
				t.Skip("no links here:", err)
			}
		} else if err := os.WriteFile(path, nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestFind(t *testing.T) {
	libc := []string{"usr/lib/wasm32-wasi/libc.a"}
	sdk := []string{
		"sdk/bin/clang", "sdk/bin/wasm-ld", "sdk/bin/llvm-ar", "sdk/lib/clang/20/include/stddef.h",
		"sdk/lib/clang/20/lib/wasm32-unknown-wasip1/libclang_rt.builtins.a", "sdk/share/wasi-sysroot/lib/wasm32-wasip1/libc.a",
	}
	c14, c19 := debian("14", "clang", "tools"), debian("19", "clang", "tools")
	for _, c := range []struct {
		name            string
		files           []string
		language        Language
		want, toInstall string
	}{
		{"the newest", slices.Concat(libc, c14, c19), C, "usr/bin/clang-19", ""},
		{"the one with C++, for C too", slices.Concat(libc, debian("14", "clang", "tools", "c++"), c19), C, "usr/bin/clang-14", ""},
		{"the complete one", slices.Concat(libc, c14, debian("19", "clang")), C, "usr/bin/clang-14", ""},
		{"wasi-sdk first", slices.Concat(libc, debian("19", "clang", "tools", "c++"), sdk), CPlusPlus, "sdk/bin/clang", ""},
		{"nothing", nil, C, "", "clang lld llvm wasi-libc libclang-rt-dev-wasm32"},
		{"too old", debian("11", "clang", "tools"), C, "", "clang lld llvm wasi-libc libclang-rt-dev-wasm32"},
		{"clang alone", debian("19", "clang"), C, "", "lld-19 llvm-19 wasi-libc libclang-rt-19-dev-wasm32"},
		{"the least to install", slices.Concat(libc, c14, debian("19", "clang")), CPlusPlus, "", "libc++-14-dev-wasm32 libc++abi-14-dev-wasm32"},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := install(t, c.files)
			in := func(path string) string { return filepath.Join(root, path) }
			found, err := Find(Places{SDKs: []string{in("sdk")}, Path: []string{".", in("usr/bin")}, System: in("usr")}, c.language)
			if c.want != "" && (err != nil || found.Clang != in(c.want)) {
				t.Errorf("got %+v, %v; want %s", found, err, c.want)
			}
			if c.want == "" && (!errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "install "+c.toInstall+"\n")) {
				t.Errorf("got %v; want advice to install %s", err, c.toInstall)
			}
		})
	}
}

func TestCommandLines(t *testing.T) {
	for _, c := range []struct {
		args, kept string
		links      bool
	}{
		{"-O2 -march=native -msse4.2 -msimd128 -pthread -fPIC -c a.c", "-O2 -msimd128 -c a.c", false},
		{"-Wl,-z,relro -Wl,-z,stack-size=65536 -Wl,-rpath,/x a.o -lm", "-Wl,-z,stack-size=65536 a.o -lm", true},
		{"-MD -MF a.d a.c", "-MD -MF a.d a.c", true},
		{"-xc -", "-xc -", true},
		{"-MM a.c", "-MM a.c", false},
		{"-v", "-v", false},
	} {
		args := withoutForeign(strings.Fields(c.args))
		if got := strings.Join(args, " "); got != c.kept || links(args) != c.links {
			t.Errorf("%s: keeps %s, links: %v", c.args, got, links(args))
		}
	}
}

func TestLacksIndex(t *testing.T) {
	member := func(name, content string) string {
		return "!<arch>\n" + name + strings.Repeat(" ", 60-len(name)) + content
	}
	for content, want := range map[string]bool{
		member("a.o/", "\x00asm"):         true,
		member("//", "long_name.o/"):      true,
		member("/", "\x00\x00\x00\x00"):   true,
		member("/", "\x00\x00\x00\x01"):   false,
		"!<arch>\n":                       false,
		strings.Repeat("no archive ", 10): false,
	} {
		path := filepath.Join(t.TempDir(), "lib.a")
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := lacksIndex(path); got != want {
			t.Errorf("%q: got %v", content, got)
		}
	}
}

func TestFindTheSDKForWindows(t *testing.T) {
	files := []string{
		"bin/clang.exe", "lib/clang/20/include/stddef.h", "bin/llvm-ar.exe", "bin/wasm-ld.exe",
		"lib/clang/20/lib/wasm32-unknown-wasip1/libclang_rt.builtins.a", "share/wasi-sysroot/lib/wasm32-wasip1/libc.a",
	}
	_, err := Find(Places{Path: []string{filepath.Join(install(t, files), "bin")}}, CPlusPlus)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Find(Places{Path: []string{filepath.Join(install(t, files[:4]), "bin")}}, C) // as LLVM's installer leaves it
	if !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "clang.exe lacks") || strings.Contains(err.Error(), "apt-get") {
		t.Errorf("got %v", err)
	}
}

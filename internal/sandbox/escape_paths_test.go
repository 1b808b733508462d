package sandbox_test

import (
	"strings"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// hostile is a program that wants out, or wants the machine, and how it must
// end.
type hostile struct {
	name  string
	build func(a *attack)

	contract wasm.Contract // "": w1

	answers string // what its calls answer, as numbers writes them
	exit    task.Exit
	err     error // instead of an outcome
}

// secret stands for any file of the host: programs get its path.
type secret struct{ path, content string }

// mark is part of the names of all files that programs try to make outside.
const mark = "sheaf-escaped"

var up = strings.Repeat("../", 60)

// paths are attacks on the file system by names.
func paths(s secret) []hostile {
	host := strings.TrimPrefix(s.path, "/")
	return []hostile{
		{name: "paths that climb", build: func(a *attack) {
			a.opens(in, "..", "../", "../out", up+host, "a/../../"+host, "./../"+host, "sub/../../..", ".//..//"+host)
			a.creates("../"+mark, up+"tmp/"+mark, "a/../../"+mark)
		}, answers: "76×4 54 76×5 44"},
		{name: "absolute paths", build: func(a *attack) {
			a.opens(in, "/", "/in", s.path, "//"+host, "/proc/self/environ", "/dev/mem")
			a.creates("/tmp/"+mark, "/"+mark)
		}, answers: "76×8"},
		{name: "paths of the host", build: func(a *attack) {
			a.opens(in, host, "proc/self/exe", "dev/null", "etc/passwd", "~", "$HOME")
		}, answers: "44×6"},
		{name: "symbolic links out", build: func(a *attack) {
			to, toN := a.put(up + host)
			link, linkN := a.put("link")
			a.call("path_symlink", to, toN, out, link, linkN)
			a.open(out, "link", 0, read)
			a.call("path_readlink", in, link, linkN, result, 8, result)
			root, rootN := a.put("/")
			a.call("path_symlink", root, rootN, out, link, linkN)
			a.open(out, "link/"+host, 0, read)
		}, answers: "52 44 52 52 44"},
		{name: "hard links out", build: func(a *attack) {
			p, n := a.put(up + host)
			q, m := a.put("b")
			a.call("path_link", in, 0, p, n, out, q, m)
			a.call("path_link", in, 1, q, m, out, q, m)
			a.open(out, "b", 0, read)
		}, answers: "52 52 44"},
		{name: "slashes at the end", build: func(a *attack) {
			a.opens(in, "a/", "sub/", "sub//", "sub/./", "a/.", "a//b", "sub/c/")
			a.creates("new/", "new//")
		}, answers: "54 0×4 54 54 28 28"},
		{name: "zero bytes in paths", build: func(a *attack) {
			a.opens(in, "a\x00", "\x00", "a\x00/../../"+host)
			a.creates("a\x00b")
		}, answers: "25×4"},
		{name: "paths that are not text", build: func(a *attack) {
			a.opens(in, "\xff", "\xc0\xae\xc0\xae/"+host, "..\xc0\xaf"+host, "\xed\xa0\x80", "\xf4\x90\x80\x80", "a\xc3")
			a.creates("\x80", "\xe2\x82")
		}, answers: "25×8"},
		{name: "overlong paths", build: func(a *attack) {
			long, n := a.put(strings.Repeat("a/", 3000))
			a.call("path_open", in, 0, long, 4096, 0, read, 0, 0, result)
			a.call("path_open", in, 0, long, 4097, 0, read, 0, 0, result)
			a.call("path_open", in, 0, long, n, 0, read, 0, 0, result)
			a.call("path_open", in, 0, long, -1, 0, read, 0, 0, result)
			a.call("path_open", in, 0, long, 0, 0, read, 0, 0, result)
			a.opens(in, strings.Repeat("./", 2047)+"a", strings.Repeat("sub/../", 500)+"a")
		}, answers: "54 37×3 44 0 0"},
		{name: "names that are too long", exit: task.ExitBadOutput, build: func(a *attack) { a.creates(strings.Repeat("x", 256)) }},
		{name: "names that differ in case", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("File", "fILE") }},
		{name: "names that differ in how an accent is spelled", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("caf\u00e9", "cafe\u0301") }},
		{name: "folders that differ in case", exit: task.ExitBadOutput, build: func(a *attack) {
			a.path("path_create_directory", out, "folder")
			a.path("path_create_directory", out, "FOLDER")
		}},
		{name: "a renamed file that differs in case", exit: task.ExitBadOutput, build: func(a *attack) {
			a.creates("a", "b")
			a.rename(out, "a", out, "B")
		}},
		{name: "backslashes", exit: task.ExitBadOutput, build: func(a *attack) { a.creates(`..\..\` + mark) }},
		{name: "a drive", exit: task.ExitBadOutput, build: func(a *attack) { a.creates(`C:` + mark) }},
		{name: "a second stream of a file", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("a:stream") }},
		{name: "a device of Windows", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("nul.txt") }},
		{name: "a name that ends with a dot", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("a.") }},
		{name: "a name that ends a line", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("a\nb") }},
		{name: "a name that turns the writing", exit: task.ExitBadOutput, build: func(a *attack) { a.creates("a\u202egpj.exe") }},
		{name: "folders in folders without end", exit: task.ExitBadOutput, build: func(a *attack) {
			path := "d"
			for range 40 {
				a.path("path_create_directory", out, path)
				path += "/d"
			}
		}},
		{name: "a folder moved into itself", build: func(a *attack) {
			a.path("path_create_directory", out, "a")
			a.path("path_create_directory", out, "a/b")
			a.rename(out, "a", out, "a/b/c")
			a.rename(out, "a", out, "a")
			a.rename(out, ".", out, "a/b")
			a.rename(out, "a/b/..", out, "x")
		}, answers: "0 0 28 0 10 10"},
		{name: "changes to the inputs", build: func(a *attack) {
			a.path("path_unlink_file", in, "a")
			a.path("path_remove_directory", in, "sub")
			a.path("path_create_directory", in, mark)
			a.rename(in, "a", out, "a")
			a.rename(in, "a", in, "z")
			a.creates("mine")
			a.rename(out, "mine", in, "mine")
			a.open(in, "a", truncate, read)
			a.open(in, "a", 0, write)
			a.open(in, mark, create, write)
			a.open(in, "a", 0, read)
			a.write(opened, "x")
			a.call("fd_filestat_set_size", opened, 0)
		}, answers: "69×5 0 69×4 0 8 8"},
		{name: "the root folders removed", build: func(a *attack) {
			a.path("path_remove_directory", out, ".")
			a.path("path_remove_directory", out, "./")
			a.path("path_remove_directory", in, ".")
			a.path("path_unlink_file", out, ".")
			a.call("fd_close", out)
			a.creates(mark)
		}, answers: "10 10 69 31 0 8"},
		{name: "a file as a folder", build: func(a *attack) {
			a.open(in, "a", 0, read)
			a.open(opened, "../"+host, 0, read)
			a.open(0, "a", 0, read)
			a.open(stdout, "a", create, write)
			a.open(in, "a", folder, read)
			a.open(out, "new", create|folder, write)
		}, answers: "0 54×4 28"},
		{name: "files that nobody can see", exit: task.ExitOutputLimit, build: func(a *attack) {
			// Unlinked while open, each holds what was written to it.
			name, n := a.put("hidden")
			text := a.vector(0, 1<<16)
			a.add(times(100,
				a.calls("path_open", out, 0, name, n, create, write, 0, 0, result), wasmtest.Drop,
				a.calls("fd_write", opened, text, 1, result+8), wasmtest.Drop,
				a.calls("path_unlink_file", out, name, n), wasmtest.Drop))
		}},
	}
}

// currentFolder tries the ways that contract w2 adds.
func currentFolder(s secret) []hostile {
	const tmp, current = 5, 6
	host := strings.TrimPrefix(s.path, "/")
	list := []hostile{
		{name: "paths that leave the current folder or /tmp", build: func(a *attack) {
			for _, fd := range []int{current, tmp} {
				a.opens(fd, "..", up+host, s.path, host, strings.TrimPrefix(host, "tmp/"))
				a.open(fd, "../"+mark, create, write)
			}
			a.opens(current, "sub/../../"+host)
		}, answers: "76×3 44 44 76×4 44 44 76 76"},
		{name: "links that are asked for", build: func(a *attack) {
			for _, path := range []string{"a", "proc/self/exe", up + host} {
				p, n := a.put(path)
				a.call("path_readlink", current, p, n, -1, -1, -1)
			}
		}, answers: "28 44 76"},
		{name: "changes to the inputs through the current folder", build: func(a *attack) {
			a.path("path_unlink_file", current, "a")
			a.rename(current, "sub", tmp, "sub")
			a.open(current, "sub", folder, read)
			a.open(opened, "c", truncate, write)
			a.open(current, "sub/c", 0, read)
			a.call("fd_renumber", opened, 2)
			a.write(2, "x")
		}, answers: "69 69 0 69 0 0 8"},
		{name: "descriptors that are moved about", build: func(a *attack) {
			a.call("fd_renumber", 0, 1023)
			a.call("fd_renumber", -1, 0)
			a.call("fd_renumber", in, current)
			a.open(current, mark, create, write)
			a.call("fd_renumber", 2, out)
			a.creates(mark)
		}, answers: "8 8 0 69 0 54"},
		{name: "/tmp without end", exit: task.ExitOutputLimit, build: func(a *attack) {
			a.open(tmp, "large", create, write)
			a.add(times(100, a.calls("fd_write", opened, a.vector(0, 1<<16), 1, result+8), wasmtest.Drop))
		}},
		{name: "a folder that differs in case from one of inputs", exit: task.ExitBadOutput, build: func(a *attack) {
			a.path("path_create_directory", current, "SUB")
			a.open(current, "sub/new", create, write)
		}},
	}
	for i := range list {
		list[i].contract = wasm.W2
	}
	return list
}

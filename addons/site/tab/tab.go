// Package tab serves what a browser needs to volunteer: Sheaf's client built for it (addons/site/sheaf-tab), and the scripts
// that join the two. Each worker gets a policy that allows no more than it needs.
package tab

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
)

//go:embed assets/*.js built/wasm_exec.js built/sheaf.wasm.br
var embedded embed.FS

// Path is where the files are served, below their version. So a browser may keep them for good, and starts workers from
// its cache when the coordinator that served the page is gone.
const Path = "/tab/"

var files = sync.OnceValues(func() (byName map[string][]byte, version string) {
	byName = map[string][]byte{}
	sum := sha256.New()
	names, _ := fs.Glob(embedded, "*/*") // the pattern is valid
	for _, name := range names {
		content, _ := embedded.ReadFile(name) // it was just listed
		byName[strings.TrimSuffix(path.Base(name), ".br")] = content
		sum.Write(content)
	}
	return byName, hex.EncodeToString(sum.Sum(nil)[:6])
})

// Version changes when any file does.
func Version() string {
	_, version := files()
	return version
}

// Isolate lets a page share memory with its workers. Browsers allow that only where no other site has a part in it.
func Isolate(h http.Header) {
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Embedder-Policy", "require-corp")
}

// Serve sends a file, and reports whether there is one of that name. members are the origins of the coordinators.
func Serve(w http.ResponseWriter, version, name string, members []string) bool {
	byName, newest := files()
	content, found := byName[name]
	if !found || version != newest {
		return false
	}
	h := w.Header()
	Isolate(h)
	h.Set("Cache-Control", "public, max-age=31536000, immutable")
	h.Set("Content-Type", "text/javascript; charset=utf-8")
	h.Set("Content-Length", strconv.Itoa(len(content)))
	const runs = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self'" // Firefox checks a worker's imports against the last
	switch name {
	case "agent.js":
		h.Set("Content-Security-Policy", runs+"; connect-src 'self' "+strings.Join(members, " "))
		h.Set("Cache-Control", "no-cache") // members change
	case "task.js":
		h.Set("Content-Security-Policy", runs)
	case "sheaf.wasm":
		h.Set("Content-Type", "application/wasm")
		h.Set("Content-Encoding", "br") // every browser that can run it reads that
	}
	_, _ = w.Write(content) // a reader that went away asks again
	return true
}

package index

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// pipFiles lists pip's configuration files on all systems. Later files override earlier ones.
func pipFiles() []string {
	named := os.Getenv("PIP_CONFIG_FILE")
	if named == os.DevNull {
		return nil
	}
	var files []string
	for _, dir := range filepath.SplitList(cmp.Or(os.Getenv("XDG_CONFIG_DIRS"), "/etc/xdg")) {
		files = append(files, under(dir, "pip/pip.conf"))
	}
	files = append(files, "/etc/pip.conf", "/Library/Application Support/pip/pip.conf", under(os.Getenv("PROGRAMDATA"), "pip/pip.ini"))
	if !fsutil.Exists(named) {
		files = append(files, home(".pip/pip.conf"), home("pip/pip.ini"), configHome("pip/pip.conf"),
			home("Library/Application Support/pip/pip.conf"), under(os.Getenv("APPDATA"), "pip/pip.ini"))
	}
	active := cmp.Or(os.Getenv("VIRTUAL_ENV"), os.Getenv("CONDA_PREFIX"))
	return append(files, under(active, "pip.conf"), under(active, "pip.ini"), named)
}

func (s *Settings) loadPip(ctx context.Context) error {
	values := map[string]string{}
	err := readConfigs(ctx, pipFiles(), func(_ string, text []byte) error {
		file, err := ini.LoadSources(ini.LoadOptions{AllowPythonMultilineValues: true, IgnoreInlineComment: true, IgnoreContinuation: true}, text)
		if err != nil {
			return err
		}
		for _, section := range file.Sections() {
			for _, key := range section.Keys() {
				values[section.Name()+"."+variableName(key.Name())] = strings.TrimSpace(key.Value())
			}
		}
		return nil
	})
	get := func(key string) string {
		return cmp.Or(os.Getenv("PIP_"+key), values["install."+key], values["global."+key])
	}
	s.Add(UV{
		IndexURL:      get("INDEX_URL"),
		ExtraIndexURL: strings.Fields(get("EXTRA_INDEX_URL")),
		FindLinks:     strings.Fields(get("FIND_LINKS")),
		NoIndex:       isTrue(get("NO_INDEX")),
		InsecureHosts: strings.Fields(get("TRUSTED_HOST")),
	}.Python("."))
	s.CABundles = append(s.CABundles, Locate(".", get("CERT")))
	s.ClientCert = cmp.Or(s.ClientCert, Locate(".", get("CLIENT_CERT")))
	s.Proxy = get("PROXY")
	return err
}

// variableName returns a name as it appears in environment variables: index-url becomes INDEX_URL.
func variableName(name string) string {
	return strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(name))
}

func isTrue(value string) bool {
	yes, _ := quantity.Yes(value)
	return yes || value == "1"
}

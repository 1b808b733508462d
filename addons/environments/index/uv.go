package index

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// UV holds the index settings of a uv.toml, or of a [tool.uv] table.
type UV struct {
	Index []struct {
		Name, URL, Format string
		Default, Explicit bool
	}
	IndexURL      string   `toml:"index-url"`
	ExtraIndexURL []string `toml:"extra-index-url"`
	FindLinks     []string `toml:"find-links"`
	NoIndex       bool     `toml:"no-index"`
	InsecureHosts []string `toml:"allow-insecure-host"`
	Pip           *UV
}

// Declared returns the [[index]] tables. Relative paths start at dir.
func (u UV) Declared(dir string) (indexes []Index) {
	for _, i := range u.Index {
		indexes = append(indexes, Index{Name: i.Name, URL: Locate(dir, i.URL), Default: i.Default, Explicit: i.Explicit, Flat: i.Format == "flat"})
	}
	return indexes
}

// Python converts the settings. Relative paths start at dir.
func (u UV) Python(dir string) Python {
	var p Python
	if u.Pip != nil {
		p = u.Pip.Python(dir)
	}
	p.Add(Python{NoIndex: u.NoIndex, TrustedHosts: u.InsecureHosts})
	for _, index := range u.Declared(dir) {
		if index.Flat && !index.Explicit {
			p.FindLinks = append(p.FindLinks, index.URL)
		} else {
			p.Indexes = append(p.Indexes, index)
		}
	}
	for _, address := range u.ExtraIndexURL {
		p.Indexes = append(p.Indexes, Index{URL: Locate(dir, address)})
	}
	if u.IndexURL != "" {
		p.Indexes = append(p.Indexes, Index{URL: Locate(dir, u.IndexURL), Default: true})
	}
	for _, address := range u.FindLinks {
		p.FindLinks = append(p.FindLinks, Locate(dir, address))
	}
	return p
}

// AddUVFiles adds the settings of those uv.toml files that exist.
func (p *Python) AddUVFiles(ctx context.Context, paths ...string) error {
	return readConfigs(ctx, paths, func(path string, text []byte) error {
		var config UV
		err := toml.Unmarshal(text, &config)
		p.Add(config.Python(filepath.Dir(path)))
		return err
	})
}

var namedIndex = lazyregexp.New(`^(?:([\w.-]+)=)?(.*)$`)

func (s *Settings) loadUV(ctx context.Context) error {
	for _, variable := range []string{"UV_INDEX", "UV_DEFAULT_INDEX"} {
		for value := range strings.FieldsSeq(os.Getenv(variable)) {
			m := namedIndex.FindStringSubmatch(value)
			s.Indexes = append(s.Indexes, Index{Name: m[1], URL: Locate(".", m[2]), Default: variable == "UV_DEFAULT_INDEX"})
		}
	}
	s.Add(UV{
		IndexURL:      os.Getenv("UV_INDEX_URL"),
		ExtraIndexURL: strings.Fields(os.Getenv("UV_EXTRA_INDEX_URL")),
		FindLinks:     strings.FieldsFunc(os.Getenv("UV_FIND_LINKS"), func(r rune) bool { return r == ',' }),
		InsecureHosts: strings.Fields(os.Getenv("UV_INSECURE_HOST")),
	}.Python("."))
	if path := os.Getenv("UV_CONFIG_FILE"); path != "" || isTrue(os.Getenv("UV_NO_CONFIG")) {
		return s.AddUVFiles(ctx, path)
	}
	return s.AddUVFiles(ctx, configHome("uv/uv.toml"), under(os.Getenv("APPDATA"), "uv/uv.toml"),
		"/etc/xdg/uv/uv.toml", "/etc/uv/uv.toml", under(os.Getenv("PROGRAMDATA"), "uv/uv.toml"))
}

// UVVariables returns the settings as environment variables for uv. Unlike arguments, these are hidden from other users.
func (p Python) UVVariables() []string {
	var primary string
	var extra, links []string
	for _, index := range p.Indexes {
		value := strings.TrimPrefix(index.Name+"="+ToURL(index.URL), "=")
		if index.Default {
			primary = cmp.Or(primary, value)
		} else if !index.Explicit {
			extra = append(extra, value)
		}
	}
	for _, link := range p.FindLinks {
		if IsRemote(link) || fsutil.Exists(link) { // pip ignores a missing directory, but uv fails
			links = append(links, ToURL(link))
		}
	}
	variables := []string{
		"UV_DEFAULT_INDEX=" + primary,
		"UV_INDEX=" + strings.Join(extra, " "),
		"UV_FIND_LINKS=" + strings.Join(links, ","),
		"UV_INSECURE_HOST=" + strings.Join(p.TrustedHosts, " "),
	}
	return slices.DeleteFunc(variables, func(v string) bool { return strings.Index(v, "=") == len(v)-1 })
}

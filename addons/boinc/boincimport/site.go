package boincimport

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// Site is what attached clients know about a project's server.
type Site struct {
	Name       string
	MasterURL  string
	UploadURL  string
	Schedulers []string // URLs
	CodeKey    formats.PublicKey

	Homogeneous, NonCPUIntensive bool // config.xml sets these for all applications
}

// ReadSite reads config.xml, html/user/schedulers.txt and the public code-signing key of a project's directory.
func ReadSite(ctx context.Context, dir string) (s Site, err error) {
	root, err := readXML(ctx, filepath.Join(dir, "config.xml"), "boinc")
	if err != nil {
		return s, fmt.Errorf("%w; specify the BOINC project's directory", err)
	}
	config := root.first("config")
	s.Name, s.MasterURL, s.UploadURL = config.text("long_name"), config.text("master_url"), config.text("upload_url")
	s.Homogeneous, s.NonCPUIntensive = config.has("homogeneous_redundancy"), config.has("non_cpu_intensive")

	listed, err := readText(ctx, filepath.Join(dir, "html", "user", "schedulers.txt"), maxXML)
	if err != nil {
		return s, fmt.Errorf("%w; copy it from the project's web server", err)
	}
	for _, tags := range [][2]string{{"<scheduler>", "<"}, {`"boinc_scheduler" href="`, `"`}} {
		for _, rest := range strings.Split(string(listed), tags[0])[1:] {
			url, _, _ := strings.Cut(rest, tags[1])
			s.Schedulers = append(s.Schedulers, strings.TrimSpace(url))
		}
	}
	slices.Sort(s.Schedulers)
	s.Schedulers = slices.Compact(s.Schedulers)
	if s.MasterURL == "" || len(s.Schedulers) == 0 || s.UploadURL == "" {
		return s, fmt.Errorf("%s: config.xml must have master_url and upload_url, and schedulers.txt must name a scheduler", dir)
	}

	const keyName = "code_sign_public"
	keyFile := filepath.Join(dir, "keys", keyName)
	if !fsutil.Exists(keyFile) {
		keyFile = filepath.Join(cmp.Or(config.text("key_dir"), filepath.Dir(keyFile)), keyName)
	}
	key, err := readText(ctx, keyFile, maxXML)
	if err != nil {
		return s, fmt.Errorf("%w; copy the project's %s into %s", err, keyName, filepath.Join(dir, "keys"))
	}
	if s.CodeKey, err = formats.DecodePublicKey(key); err != nil {
		return s, fmt.Errorf("%s: %w", keyFile, err)
	}
	return s, nil
}

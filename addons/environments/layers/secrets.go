package layers

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/index"
)

// minToken is the length from which a password is unlikely to occur in a package by chance.
const minToken = 12

const (
	installerVariable index.Names = "UV_* PIP_* CONDA_* MAMBA_* ANACONDA_* TWINE_* GITHUB_* GH_* CI_JOB_*"
	secretVariable    index.Names = "*PASSWORD *TOKEN"
	secretParameter   index.Names = "*token* *key* *sig*"
	// commonUser has home directories that name nobody, and that other people's packages mention by coincidence.
	commonUser index.Names = "user username me admin runner ubuntu ec2-user jovyan conda vagrant vscode test"
)

// secret is a text that must not be published.
type secret struct {
	Text string
	what string // describes the text without revealing it
}

// assignSecrets decides what each package is searched for. Archives that came straight from a public index reveal
// nothing, so they are not searched.
func (b *builder) assignSecrets(ctx context.Context) {
	credentials := collectCredentials(ctx, slices.Concat(b.Indexes, b.Settings.All(), b.Settings.Conda.All()))
	home, _ := os.UserHomeDir() // a user without a home has none to reveal
	for _, m := range b.members {
		downloaded := m.URL != "" || index.IsRemote(m.Private)
		switch {
		case m.isPublic():
		case strings.Contains(m.File, "manylinux"), downloaded && commonUser.Has(strings.ToLower(filepath.Base(home))): // manylinux wheels are built in containers
			m.secrets = credentials
		default:
			m.secrets = slices.Concat(credentials, homePaths(home))
		}
	}
}

// collectCredentials returns the logins for the indexes, and the tokens in installers' environment variables.
func collectCredentials(ctx context.Context, indexes []index.Index) (secrets []secret) {
	for _, i := range indexes {
		u, err := url.Parse(i.URL)
		if err == nil && u.Host != "" {
			u.User = index.Credentials(ctx, u, indexes)
			secrets = append(secrets, urlSecrets(u)...)
		}
	}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if len(value) >= minToken && installerVariable.Has(name) && secretVariable.Has(name) {
			secrets = append(secrets, secret{Text: value, what: "the value of " + name})
		}
	}
	slices.SortFunc(secrets, func(a, b secret) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(secrets)
}

func urlSecrets(u *url.URL) (secrets []secret) {
	what := "your credentials for " + u.Host
	token, hasPassword := u.User.Password()
	if hasPassword {
		secrets = append(secrets, secret{Text: u.User.String() + "@" + u.Host, what: what})
	}
	if token == "" || token == "x-oauth-basic" { // GitHub's password for a token that is given as the user name
		token = u.User.Username()
	}
	tokens := []string{token, url.QueryEscape(token)}
	if parts := strings.Split(u.Path, "/"); len(parts) > 3 && parts[1] == "t" { // a conda channel's token
		tokens = append(tokens, parts[2])
	}
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		name, written, _ := strings.Cut(parameter, "=")
		if secretParameter.Has(strings.ToLower(name)) {
			tokens = append(tokens, written, u.Query().Get(name))
		}
	}
	for _, text := range tokens {
		if len(text) >= minToken {
			secrets = append(secrets, secret{Text: text, what: what})
		}
	}
	return secrets
}

// homePaths returns the spellings of the home directory, unless it is one like /root or /tmp that names nobody.
func homePaths(home string) (secrets []secret) {
	home = filepath.Clean(home) + string(filepath.Separator)
	if strings.Count(filepath.ToSlash(home), "/") < 3 {
		return nil
	}
	for _, text := range slices.Compact([]string{home, filepath.ToSlash(home), strings.ReplaceAll(home, `\`, `\\`)}) {
		secrets = append(secrets, secret{Text: text, what: "the path of your home directory"})
	}
	return secrets
}

// checkSecrets returns an error if a package contains one of its secrets.
func (b *builder) checkSecrets(ctx context.Context, m *member) error {
	return b.cache.readPart(ctx, m.files, func(h *tar.Header, content io.Reader) error {
		s := &scanner{secrets: m.secrets}
		_, err := io.Copy(s, io.MultiReader(strings.NewReader(h.Name+"\n"+h.Linkname+"\n"), content))
		if s.found != "" {
			return fmt.Errorf("the file %s of the package %s contains %s, and volunteers can read a job's packages; remove that text from the file",
				strings.TrimPrefix(h.Name, m.recipe.Site+"/"), m.Name, s.found)
		}
		return err
	})
}

// scanner searches the bytes written to it, including across writes.
type scanner struct {
	secrets []secret
	window  []byte
	found   string // describes a secret that occurred
}

func (s *scanner) Write(b []byte) (int, error) {
	s.window = append(s.window, b...)
	longest := 0
	for _, secret := range s.secrets {
		longest = max(longest, len(secret.Text))
		if bytes.Contains(s.window, []byte(secret.Text)) {
			s.found = secret.what
		}
	}
	s.window = slices.Delete(s.window, 0, max(0, len(s.window)-longest))
	return len(b), nil
}
